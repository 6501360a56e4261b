// A tree that loads one page of a folder at a time. Its rows are one flat list with levels, so that the arrow keys only step to a neighbour.
import { call } from './api.js';
import { fill, h } from './dom.js';
import { number } from './format.js';
import { line } from './text.js';
import { empty, failure, muted, notice } from './widgets.js';

/** A folder that is the only child opens by itself, down to this level. Deeper rows are not indented further. */
const LEVELS_MAX = 12;

/** @param {{prefix: Bytes, delimiter: Bytes, revealed: Bytes, onChoose: (key: Bytes) => void, signal: AbortSignal}} options */
export function keyTree({ prefix, delimiter, revealed, onChoose, signal }) {
    const tree = h('div', { 'role': 'tree', 'aria-label': 'Keys', 'onkeydown': onKey }), remark = h('div');
    tree.addEventListener('focusin', ({ target }) => {
        tree.querySelector('[tabindex="0"]')?.setAttribute('tabindex', '-1');
        if (target instanceof HTMLElement) target.tabIndex = 0;
    });

    /** A row that a click replaces with a page of the folder. @param {Bytes} folder @param {number} level @param {Base64} from */
    function moreRow(folder, level, from) {
        const more = treeRow(level, 'more', 'Show more');
        more.addEventListener('click', async () => {
            if (more.ariaBusy) return;
            more.ariaBusy = 'true';
            fill(more, muted('Loading…'));
            try {
                showPage(more, folder, await call('tree', { prefix: btoa(folder), delimiter: btoa(delimiter), from }, signal));
            } catch (error) {
                more.ariaBusy = null;
                fill(more, failure(error));
            }
        });
        return more;
    }

    /** @param {HTMLElement} more @param {Bytes} folder @param {Answers['tree']} page */
    function showPage(more, folder, page) {
        if (!tree.contains(more)) return;
        const level = levelOf(more), hadFocus = document.activeElement === more, previous = more.previousElementSibling;
        const children = page.children.map(({ path, keys }) => ({ path: atob(path), keys }));
        // A typed prefix may end in the middle of a name.
        const nameStart = delimiter && folder.includes(delimiter) ? folder.lastIndexOf(delimiter) + delimiter.length : 0;
        const rows = children.map(({ path, keys }) => {
            const label = line(path.slice(nameStart));
            return keys === null ? keyRow(path, level, label) : folderRow(path, level, label, keys);
        });
        more.replaceWith(...rows, ...page.next ? [moreRow(folder, level, page.next)] : []);
        if (hadFocus) focus(rows[0] ?? previous);
        if (!tree.querySelector('[tabindex="0"]')) tree.firstElementChild?.setAttribute('tabindex', '0');
        if (page.isRestricted) fill(remark, notice('info', 'You see only the keys that your roles may read.'));
        if (!tree.hasChildNodes()) remark.append(empty('No keys.'));
        const isAlone = rows.length === 1 && !page.next && levelOf(previous) < level;
        if (level < LEVELS_MAX) rows[children.findIndex(({ path, keys }) => keys !== null && (isAlone || revealed.startsWith(path)))]?.click();
    }

    /** @param {Bytes} path @param {number} level @param {Child} label @param {number} keys */
    function folderRow(path, level, label, keys) {
        const row = treeRow(level, 'folder', label, h('small', { title: 'Keys in this folder' }, number(keys)));
        row.ariaExpanded = 'false';
        row.addEventListener('click', () => {
            row.ariaExpanded = String(row.ariaExpanded === 'false');
            while (levelOf(row.nextElementSibling) > level) row.nextElementSibling?.remove();
            if (row.ariaExpanded === 'true') tree.insertBefore(moreRow(path, level + 1, ''), row.nextSibling).click();
        });
        return row;
    }

    /** @param {Bytes} key @param {number} level @param {Child} label */
    function keyRow(key, level, label) {
        const row = treeRow(level, 'leaf', label);
        row.ariaSelected = String(key === revealed);
        row.addEventListener('click', () => {
            tree.querySelector('[aria-selected="true"]')?.setAttribute('aria-selected', 'false');
            row.ariaSelected = 'true';
            revealed = key;
            onChoose(key);
        });
        return row;
    }

    tree.appendChild(moreRow(prefix, 1, '')).click();
    return [remark, tree];
}

/** @param {number} level @param {string} kind @param {Child[]} children */
function treeRow(level, kind, ...children) {
    const row = h('div', { 'role': 'treeitem', 'class': kind, 'aria-level': level, 'tabindex': -1 }, ...children);
    row.style.setProperty('--indent', String(Math.min(level, LEVELS_MAX) - 1));
    return row;
}

/** @param {Element | null} row */
const levelOf = row => Number(row?.ariaLevel ?? 0);

/** @param {Element | null | undefined} row */
const focus = row => row instanceof HTMLElement && row.focus();

/** @param {Element} row */
function parentOf(row) {
    let above = row.previousElementSibling;
    while (above && levelOf(above) >= levelOf(row)) above = above.previousElementSibling;
    return above;
}

/** @type {Record<string, ((row: HTMLElement) => unknown) | undefined>} */
const MOVES = {
    'ArrowDown': row => focus(row.nextElementSibling),
    'ArrowUp': row => focus(row.previousElementSibling),
    'ArrowRight': row => row.ariaExpanded === 'true' ? focus(row.nextElementSibling) : row.click(),
    'ArrowLeft': row => row.ariaExpanded === 'true' ? row.click() : focus(parentOf(row)),
    'Home': row => focus(row.parentElement?.firstElementChild),
    'End': row => focus(row.parentElement?.lastElementChild),
    'Enter': row => row.click(),
    ' ': row => row.click(),
};

/** @param {KeyboardEvent} event */
function onKey(event) {
    const move = MOVES[event.key];
    if (!move || event.altKey || event.metaKey || !(event.target instanceof HTMLElement)) return;
    event.preventDefault();
    move(event.target);
}
