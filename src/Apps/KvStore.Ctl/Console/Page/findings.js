// The findings of `kvctl doctor`.
import { call, turns } from './api.js';
import { encode } from './bytes.js';
import { followCluster } from './cluster-state.js';
import { h } from './dom.js';
import { clock } from './format.js';
import { text } from './text.js';
import { badge, button, load, muted, row } from './widgets.js';

/** An examination makes a dozen calls to each member, so it is repeated sooner only when the cluster's state changes. */
const REPEAT_MILLIS = 60_000;

const TONES = /** @type {const} */ ({ critical: 'bad', warning: 'warn', notice: 'info' });

/** @param {AbortSignal} signal */
export function findingsCard(signal) {
    const body = h('div', { class: 'stack' }), time = muted(), nextTurn = turns(signal);
    let examined = { state: '', at: 0 }, isRunning = false;

    async function examine() {
        const turn = nextTurn();
        isRunning = true;
        time.textContent = 'Checking…';
        await load(body, turn, async () => report(await call('doctor', {}, turn), body.querySelector('details')?.open ?? false));
        if (turn.aborted) return;
        [isRunning, examined.at] = [false, Date.now()];
        time.textContent = `Checked at ${clock(examined.at)}`;
    }

    followCluster(signal, ({ leader, alarms, members }) => {
        const state = JSON.stringify([leader, alarms, members.map(({ id, health }) => [id, health])]);
        if (isRunning || (state === examined.state && Date.now() - examined.at < REPEAT_MILLIS)) return;
        examined = { state, at: 0 };
        examine();
    });
    return h('section', { 'class': 'card', 'aria-label': 'Findings' },
        row(h('h2', { class: 'grow' }, 'Findings'), row(time, button('Check again', () => isRunning || examine(), { class: 'link' }))), body);
}

/** @param {Answers['doctor']} answer @param {boolean} open */
const report = ({ findings, unchecked }, open) => [
    findings.length === 0 && row(badge('good', 'Sound'), muted(h('code', {}, 'kvctl doctor'), ' found nothing wrong.')),
    findings.length > 0 && h('ul', { class: 'findings' }, ...findings.map(finding => h('li', {},
        h('div', {}, badge(TONES[finding.severity], finding.severity), h('b', {}, finding.name)),
        h('div', {}, h('p', {}, ...prose(finding.text)), h('p', { class: 'muted' }, ...prose(finding.advice), finding.page && ` See ${finding.page} in the manual.`))))),
    unchecked.length > 0 && h('details', { open }, h('summary', { class: 'muted' }, 'Not checked'),
        ...unchecked.map(subject => h('p', { class: 'muted' }, ...prose(subject)))),
];

/** A sentence with words of the servers, and with commands between backticks. @param {string} sentence */
const prose = sentence => sentence.split('`').map((piece, index) => h(index % 2 ? 'code' : 'span', { class: 'prose' }, text(encode(piece))));
