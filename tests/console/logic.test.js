// Tests the modules of the console's page that need no browser.
import assert from 'node:assert/strict';
import { isUtf8 } from 'node:buffer';
import { test } from 'node:test';
import { fromTyped, isBinary, toTyped } from '../../src/Apps/KvStore.Ctl/Console/Page/bytes.js';
import { diff } from '../../src/Apps/KvStore.Ctl/Console/Page/diff.js';
import { indentJson } from '../../src/Apps/KvStore.Ctl/Console/Page/json.js';
import { asHex, asText } from '../../src/Apps/KvStore.Ctl/Console/Page/notations.js';
import { health } from '../../src/Apps/KvStore.Ctl/Console/Page/verdict.js';

let state = 1;
const below = limit => (state = state * 48271 % 0x7fffffff) % limit;
const some = (items, length) => Array.from({ length }, () => items[below(items.length)]);
const commonLength = (a, b) => a.length && b.length && (a[0] === b[0] ? 1 + commonLength(a.slice(1), b.slice(1)) : Math.max(commonLength(a.slice(1), b), commonLength(a, b.slice(1))));

/** Checks that the edits lead from one list to the other, and returns the number of kept lines. */
function keptBy(before, after) {
    const { edits } = diff(before, after), without = sign => edits.filter(edit => edit.sign !== sign).map(edit => edit.line);
    assert.deepEqual([without('+'), without('-')], [before, after]);
    return edits.length - without(' ').length;
}

test('the verdict includes the archive', () => {
    const cluster = { members: [{ status: {}, health: 'healthy' }], leader: '1', alarms: [] };
    assert.deepEqual(health({ ...cluster, hasArchiveProblem: false }), ['good', 'Healthy']);
    assert.deepEqual(health({ ...cluster, hasArchiveProblem: true }), ['warn', 'Archive problem']);
});

test('any bytes become visible text that leads back to them', () => {
    for (let round = 0; round < 20_000; round++) {
        const bytes = some([...'\\x41 \n\x80\x90\xa0\xbf\xc0\xc2\xe0\xed\xf0\xf4\xff', '\\x41', '\xe2\x80\xae', '\xef\xbb\xbf', '\xf0\x9f\x92\x80'], below(7)).join('');
        assert.equal(fromTyped(toTyped(bytes)), bytes);
        assert.doesNotMatch(toTyped(bytes), /\p{C}/u);
        assert.equal(isBinary(bytes), !isUtf8(Buffer.from(bytes, 'latin1')));
    }
});

test('an editor gives back the bytes that were not touched', () => {
    for (let round = 0; round < 10_000; round++) {
        const bytes = some([...'a \t\r\n\0\x85\xff\\x', '\r\n', '\r\n', '\\x41', '\xef\xbb\xbf', '\xe2\x80\xa8', '\xc3\xa4'], below(7)).join('');
        // A browser's text field turns CR and CRLF into LF, so the test does too.
        for (const { text, read } of [asText(bytes), asHex(bytes)]) assert.equal(read(text.replace(/\r\n?/g, '\n')), bytes);
    }
    assert.equal(asText('a\r\n').read('a\nb\n'), 'a\r\nb\r\n');
    for (const wrong of ['0', '0 1', 'zz', '0x41']) assert.throws(() => asHex('').read(wrong), /is not a byte/);
});

test('the difference of short lists is the shortest', () => {
    for (let round = 0; round < 1000; round++) {
        const before = some('abc', below(8)), after = some('abc', below(8));
        assert.equal(keptBy(before, after), commonLength(before, after));
    }
});

test('the difference of long lists is correct, and finds scattered changes', () => {
    const lines = Array.from({ length: 100_000 }, (_, index) => String(index));
    assert.equal(keptBy(lines, lines.with(5, 'changed').toSpliced(99_000, 2).toSpliced(500, 0, 'added')), 99_997);
    assert.ok(keptBy(some('ab', 200_000), some('ab', 200_000)) > 100_000);
});

test('indenting JSON changes only white space', () => {
    const value = { 'a,"{': [1, {}, [], ' \\'], 'b': { c: null } };
    assert.equal(indentJson(JSON.stringify(value)), JSON.stringify(value, null, 2));
    assert.equal(indentJson('[9007199254740993, 1.0]'), '[\n  9007199254740993,\n  1.0\n]');
    assert.equal(indentJson('{broken'), null);
});
