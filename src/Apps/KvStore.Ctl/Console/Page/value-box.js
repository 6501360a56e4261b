// A value as text, as indented JSON or in hexadecimal.
import { hexDump, isBinary, toArray } from './bytes.js';
import { fill, h } from './dom.js';
import { size } from './format.js';
import { indentJson } from './json.js';
import { text } from './text.js';
import { button, empty, row, select } from './widgets.js';

/** A browser needs seconds to lay out a megabyte of text, so a long value is shown in parts. */
const PART_BYTES = 64 * 1024;

/** @param {Bytes} value @param {Int64} revision */
export function valueBox(value, revision) {
    if (value === '') return [empty('The value is empty.')];
    const json = indentJson(value), content = h('pre', { tabindex: 0 }), more = button('Show more', showPart);
    const format = select([...json ? [['JSON']] : [], ['Text'], ['Hex']], isBinary(value) ? 'Hex' : '', start);
    let rest = '';

    function start() {
        rest = format.value === 'Hex' ? hexDump(value) : (format.value === 'JSON' && json) || value;
        content.classList.toggle('hex', format.value === 'Hex');
        fill(content);
        showPart();
    }

    function showPart() {
        // Does not cut a character of UTF-8 in two.
        const end = PART_BYTES + (/^[\x80-\xbf]{0,3}/.exec(rest.slice(PART_BYTES))?.[0].length ?? 0);
        content.append(text(rest.slice(0, end), { keepsLines: true }));
        rest = rest.slice(end);
        more.hidden = rest === '';
    }

    format.ariaLabel = 'Format';
    start();
    return [content, row(format, button(`Download ${size(value.length)}`, () => download(value, `value-${revision}.bin`)), more)];
}

/** @param {Bytes} value @param {string} file */
function download(value, file) {
    const url = URL.createObjectURL(new Blob([toArray(value)], { type: 'application/octet-stream' }));
    h('a', { href: url, download: file }).click();
    URL.revokeObjectURL(url);
}
