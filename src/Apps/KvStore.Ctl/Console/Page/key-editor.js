// Changes or deletes a key. kvctl refuses both without --edit, and if the key has changed since the revision that was shown.
import { call } from './api.js';
import { isBinary } from './bytes.js';
import { fill, h } from './dom.js';
import { asHex, asText } from './notations.js';
import { line } from './text.js';
import { button, failure, muted, notice, openDialog, row, select } from './widgets.js';

/** @typedef {{key: Bytes, version: Version, onChanged: OnChanged}} Target */

const CONFLICT = 409;

/** Only stored bytes can be edited, never a decoded or hidden view of them. @param {Target} target @param {Value} value */
export const editButtons = (target, { stored, decoded }) => [
    button('Edit', () => stored !== null && edit(target, stored, Boolean(decoded)),
        { disabled: stored === null, title: stored === null && 'Show the secret data first' }),
    button('Delete', () => remove(target)),
];

/** @param {Target} target @param {Bytes} stored @param {boolean} isDecoded */
function edit({ key, version, onChanged }, stored, isDecoded) {
    const area = h('textarea', { 'aria-label': 'New value', 'spellcheck': 'false', 'autocapitalize': 'off', 'autofocus': true });
    const hint = muted(), result = h('div'), save = button('Save', run, { class: 'danger' });
    const choice = select([['Text'], ['Hex']], isBinary(stored) ? 'Hex' : 'Text', convert);
    let notation = show(stored), chosen = choice.value;
    choice.ariaLabel = 'Notation';
    const dialog = openDialog('Edit value',
        h('p', {}, line(key), ` at revision ${version.revision}.`, version.lease && ' The key keeps its lease.'),
        isDecoded && notice('warn', 'These are the stored bytes. Kubernetes does not check them, and may fail to read them. Prefer kubectl edit.'),
        area, h('div', { class: 'row start' }, choice, hint), result, row(button('Cancel', () => dialog.close()), save));
    dialog.classList.add('editor');
    area.setSelectionRange(0, 0);
    // Escape must not discard what was typed.
    area.addEventListener('input', () => dialog.addEventListener('cancel', event => event.preventDefault()), { once: true });

    /** @param {Bytes} bytes */
    function show(bytes) {
        const next = choice.value === 'Hex' ? asHex(bytes) : asText(bytes);
        area.value = next.text;
        fill(hint, next.hint);
        return next;
    }

    function convert() {
        try {
            [notation, chosen] = [show(notation.read(area.value)), choice.value];
            fill(result);
        } catch (error) {
            choice.value = chosen;
            fill(result, failure(error));
        }
    }

    function run() {
        return attempt(dialog, save, result, onChanged, async () => {
            const value = notation.read(area.value);
            if (value === stored) throw new Error('The value is unchanged, so nothing was written.');
            const { revision } = await call('edit', { key: btoa(key), value: btoa(value), revision: version.revision });
            onChanged('good', `Saved as revision ${revision}.`);
        });
    }
}

/** Cancel has the focus, so a second Enter changes nothing. @param {Target} target */
function remove({ key, version, onChanged }) {
    const result = h('div'), confirm = button('Delete', run, { class: 'danger' });
    const dialog = openDialog('Delete key',
        h('p', {}, 'Delete ', line(key), `, as shown at revision ${version.revision}? Its old versions stay until a compaction.`),
        result, row(button('Cancel', () => dialog.close()), confirm));
    function run() {
        return attempt(dialog, confirm, result, onChanged, async () => {
            const { revision } = await call('delete', { key: btoa(key), revision: version.revision });
            onChanged('good', `Deleted at revision ${revision}.`);
        });
    }
}

/**
 * After a failure the dialog stays open, with what was typed.
 * @param {HTMLDialogElement} dialog @param {HTMLButtonElement} confirm @param {Element} result @param {OnChanged} onChanged
 * @param {() => Promise<void>} change
 */
async function attempt(dialog, confirm, result, onChanged, change) {
    if (confirm.ariaBusy) return;
    confirm.ariaBusy = 'true';
    fill(result, notice('info', 'Working… Closing this window does not stop it.'));
    try {
        await change();
        dialog.close();
    } catch (error) {
        const isStale = error instanceof Error && error.cause === CONFLICT;
        fill(result, failure(error), isStale && muted('Copy what you want to keep. Cancel then shows the current state.'));
        if (isStale) onChanged('warn', 'The key had changed. This is its current state.');
    }
    confirm.ariaBusy = null;
}
