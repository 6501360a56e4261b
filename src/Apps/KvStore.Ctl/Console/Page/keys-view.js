// The tree of keys beside the chosen key.
import { turns } from './api.js';
import { fromTyped, toTyped } from './bytes.js';
import { fill, h } from './dom.js';
import { keyPanel } from './key-panel.js';
import { keyTree } from './key-tree.js';
import { remember } from './route.js';
import { button, card, empty, field, form, input } from './widgets.js';

/** @type {View} */
export const keysView = ({ params, signal }) => {
    const prefix = input(params.prefix ?? '', { class: 'grow', placeholder: 'All keys. Type \\xNN for any byte.' });
    const delimiter = input(params.delimiter ?? '/', { class: 'short' });
    const tree = h('div', { class: 'card tree' });
    const panel = h('div', { class: 'stack' }, card('Value', empty('Choose a key to see its value and history.')));
    const nextTree = turns(signal), nextKey = turns(signal);

    function list(revealed = '') {
        remember({ prefix: prefix.value, delimiter: delimiter.value });
        fill(tree, ...keyTree({ prefix: fromTyped(prefix.value), delimiter: fromTyped(delimiter.value), revealed, onChoose: open, signal: nextTree() }));
    }

    /** @param {Bytes} key */
    function open(key, revision = '') {
        remember({ key: toTyped(key), revision });
        fill(panel, ...keyPanel(key, revision, nextKey()));
        // On a phone, the panel is below the tree.
        if (panel.offsetTop > tree.offsetTop) panel.scrollIntoView();
    }

    list(fromTyped(params.key ?? ''));
    if (params.key) open(fromTyped(params.key), params.revision);
    return [
        form(list, field('Prefix or key', prefix), field('Delimiter', delimiter), h('button', { class: 'primary' }, 'List'),
            button('Open key', () => open(fromTyped(prefix.value)), { title: 'Also opens a key that was deleted' })),
        h('div', { class: 'split' }, tree, panel),
    ];
};
