// What `kvctl top` shows.
import { call, poll, turns } from './api.js';
import { fromTyped, toTyped } from './bytes.js';
import { h } from './dom.js';
import { clock, count, number, size } from './format.js';
import { href, remember } from './route.js';
import { line, name } from './text.js';
import { badge, bar, button, card, field, form, input, legend, load, muted, notice, select, table, tile } from './widgets.js';

const SORTS = ['busy', 'writes', 'reads', 'keys', 'bytes', 'growth', 'watchers', 'new-watchers'];

/** @type {View} */
export const topView = ({ params, signal }) => {
    const prefix = input(params.prefix ?? '', { class: 'grow', placeholder: 'All keys' }), delimiter = input(params.delimiter ?? '/', { class: 'short' });
    const depth = input(params.depth ?? '1', { class: 'short', type: 'number', min: 1, required: true });
    const sort = select(SORTS.map(value => [value]), params.sort, start), body = h('div', { class: 'stack' }), nextTurn = turns(signal);
    const pause = button('Pause', () => {
        if (pause.ariaPressed === 'true') return start();
        pause.ariaPressed = 'true';
        return nextTurn();
    });

    function start() {
        const turn = nextTurn(), query = { prefix: prefix.value, delimiter: delimiter.value, depth: depth.value, sort: sort.value };
        pause.ariaPressed = 'false';
        remember(query);
        poll(() => load(body, turn, async () => {
            const answer = await call('top', { ...query, prefix: btoa(fromTyped(query.prefix)), delimiter: btoa(fromTyped(query.delimiter)) }, turn);
            return 'unavailable' in answer ? [card('No figures', notice('info', answer.unavailable))] : report(answer, query);
        }), turn);
    }

    start();
    return [form(start, field('Prefix', prefix), field('Delimiter', delimiter), field('Depth', depth), field('Sort by', sort), h('button', { class: 'primary' }, 'Show'), pause), body];
};

/** @param {TopReport} answer @param {Record<string, string>} query */
const report = ({ members, truncated, total, prefixes, users, clients, slowest }, query) => [
    ...members.filter(member => member.error || !member.counting).map(member =>
        notice('warn', 'The calls to ', name(member.name || member.endpoint), ` are missing: ${member.error || 'it does not count them'}`)),
    h('div', { class: 'tiles' },
        tile('Writes per second', number(total.writes_per_second), `${size(total.written_bytes_per_second)}/s`),
        tile('Reads per second', number(total.reads_per_second), `${size(total.read_bytes_per_second)}/s`),
        tile('Stored', size(total.bytes), count(total.keys, 'key')),
        tile('Watchers', number(total.watchers), `${number(total.new_watchers_per_second)} new/s`)),
    card('Prefixes', table('Prefixes', prefixes, [
        ['Prefix', row => prefixLink(row, query), 'wide'],
        ['Calls', row => bar((row.writes_per_second + row.reads_per_second) / (total.writes_per_second + total.reads_per_second))],
        ...RATES,
        ['Keys', row => number(row.keys), 'number'],
        ['Size', row => size(row.bytes), 'number'],
        ['Growth/s', row => row.bytes_per_second === null ? '–' : size(row.bytes_per_second), 'number'],
    ]), truncated && muted('There are too many rows to count them all; small ones are missing.')),
    h('div', { class: 'columns' }, callers('Users', users), callers('Clients', clients)),
    card('Slowest calls', legend(Object.keys(slowest[0]?.stages_ms ?? {})), slowCalls(slowest)),
];

/** @type {import('./widgets.js').Column<TopRow>[]} */
const RATES = [
    ['Writes/s', row => number(row.writes_per_second), 'number'],
    ['Reads/s', row => number(row.reads_per_second), 'number'],
    ['In/s', row => size(row.written_bytes_per_second), 'number'],
    ['Out/s', row => size(row.read_bytes_per_second), 'number'],
    ['Errors/s', row => number(row.errors_per_second), 'number'],
    ['Watchers', row => number(row.watchers), 'number'],
    ['New/s', row => number(row.new_watchers_per_second), 'number'],
];

/** @param {TopPrefix} row @param {Record<string, string>} query */
function prefixLink(row, query) {
    const bytes = atob(row.name_base64);
    return h('a', { href: row.is_key ? href('keys', { key: toTyped(bytes) }) : href('top', { ...query, prefix: toTyped(bytes) }) }, line(bytes));
}

/** @param {string} title @param {TopRow[]} rows */
const callers = (title, rows) => card(title, table(title, rows, [['Name', row => row.name_base64 ? line(atob(row.name_base64)) : muted('(none)')], ...RATES]));

/** @param {SlowCall[]} calls */
const slowCalls = calls => table('Calls', calls, [
    ['Time', slow => muted(clock(slow.time))],
    ['Call', slow => h('span', {}, slow.method, ' ', slow.code !== 'OK' && badge('bad', slow.code))],
    ['Key', slow => slow.key_base64 && line(atob(slow.key_base64)), 'wide'],
    ['Caller', slow => name(slow.user ? `${slow.user}@${slow.client}` : slow.client)],
    ['Member', slow => name(slow.member)],
    ['Stages in ms', ({ stages_ms: stages, total_ms: total }) =>
        h('div', {}, bar(...Object.values(stages).map(time => time / total)), legend(Object.values(stages).map(number)))],
    ['Total', slow => `${number(slow.total_ms)} ms`, 'number'],
]);
