// Shows the difference between two values.
import { hexDump, isBinary } from './bytes.js';
import { commonEnds, diff } from './diff.js';
import { h } from './dom.js';
import { count } from './format.js';
import { indentJson } from './json.js';
import { text } from './text.js';
import { empty, muted, notice } from './widgets.js';

const CONTEXT_LINES = 3;
const ROWS_MAX = 1000;
const LINE_BYTES_MAX = 400;
const TAGS = /** @type {const} */ ({ ' ': 'div', '-': 'del', '+': 'ins' });

/** Null means that the key did not exist. @param {Bytes | null} before @param {Bytes | null} after */
export function diffBox(before, after) {
    if (before === after) return [empty(before === null ? 'The key existed at neither revision.' : 'The values are equal.')];
    const [a, b] = comparable([before ?? '', after ?? '']).map(value => value === '' ? [] : value.split('\n'));
    const { edits, isShortest } = diff(a, b), rows = rowsOf(edits);
    const [removed, added] = ['-', '+'].map(sign => count(edits.filter(edit => edit.sign === sign).length, 'line'));
    return [
        (before === null || after === null) && notice('info', `The key did not exist at the ${before === null ? 'first' : 'second'} revision.`),
        h('pre', { class: 'diff', tabindex: 0 }, ...rows),
        muted(`${removed} removed, ${added} added.`, rows.length >= ROWS_MAX && ` Only the first ${count(ROWS_MAX, 'line')} are shown.`,
            !isShortest && ' The values are large, so some unchanged lines may be marked too.'),
    ];
}

/** @param {Bytes[]} values */
function comparable(values) {
    if (values.some(isBinary)) return values.map(hexDump);
    const [a, b] = values.map(indentJson);
    return a && b && a !== b ? [a, b] : values;
}

/** @param {import('./diff.js').Edit[]} edits */
function rowsOf(edits) {
    const rows = [];
    let wasShown = true;
    for (let index = 0; index < edits.length && rows.length < ROWS_MAX; index++) {
        const { sign, line } = edits[index], partner = edits[sign === '-' ? index + 1 : index - 1];
        const isShown = edits.slice(Math.max(0, index - CONTEXT_LINES), index + CONTEXT_LINES + 1).some(edit => edit.sign !== ' ');
        if (isShown) rows.push(h(TAGS[sign], {}, ...shortened(line, partner?.line ?? '')));
        else if (wasShown) rows.push(h('div', { class: 'muted' }, '…'));
        wasShown = isShown;
    }
    return rows;
}

/** Of a long line, the part where it begins to differ from its partner. @param {Bytes} line @param {Bytes} partner */
function shortened(line, partner) {
    const start = line.length > LINE_BYTES_MAX ? Math.max(0, commonEnds(line, partner).head - LINE_BYTES_MAX / 4) : 0;
    const left = line.length - start - LINE_BYTES_MAX;
    return [
        start > 0 && muted(`(${count(start, 'byte')}) …`),
        text(line.slice(start, start + LINE_BYTES_MAX), { keepsLines: true }),
        left > 0 && muted(`… (${count(left, 'byte')})`),
    ];
}
