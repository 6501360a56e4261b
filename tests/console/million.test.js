// Tests the tree and the search with a million keys. The delimiter decides the tree's shape: one flat folder, a
// thousand folders, or several levels.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Cluster } from './support/cluster.js';
import { Operator } from './support/operator.js';

const KEYS = 1_000_000, TRANSACTION_KEYS = 4000;
const keyAt = index => String(index).padStart(6, '0').replace(/(.)(.)(.)(.)(..)/, '/m/$1.$2.$3:$4.$5');

for (const kind of ['kvstore', 'etcd']) test(`a million keys in ${kind}`, async context => {
    const cluster = new Cluster(), operator = new Operator(), item = name => operator.find('treeitem', name);
    context.after(() => Promise.all([operator.stop(), cluster.stop()]));
    await cluster.start(kind, 1);
    for (let first = 0; first < KEYS; first += TRANSACTION_KEYS)
        await cluster.putAll(Array.from({ length: TRANSACTION_KEYS }, (_, index) => keyAt(first + index)));
    await operator.start();
    await operator.visit(await cluster.console('root', '--command-timeout=80s'));
    await operator.go('Keys');
    await item('m/ 1,000,000').waitFor();
    await item('0.0.0:0.99').waitFor();

    /** Runs one action on the tree. Its time is only reported, because FolderScanTests already limits the work. */
    async function step(name, action, expected) {
        const [request] = await Promise.all([operator.page.waitForEvent('requestfinished', sent => sent.url().endsWith('/tree')), action()]);
        await item(expected).waitFor();
        const rows = await operator.page.getByRole('treeitem').count();
        assert.ok(rows < 210);
        context.diagnostic(`${name}: ${Math.round(request.timing().responseEnd)} ms, ${rows} rows in the tree`);
    }

    await step('next page of a flat folder', () => item('Show more').click(), '0.0.0:1.99');
    await operator.open('/m/7.7.7:7.77');
    await operator.seesRevealed('7.7.7:7.77');
    assert.ok(await operator.page.getByRole('treeitem').count() < 110);
    if (kind === 'kvstore') await operator.seesSize('m/ 1,000,000', '14 MB');
    await search(operator, context);

    await step('jump to a prefix', () => operator.list('/m/9.9.9:9'), '9.9.9:9.99');
    await operator.type('Delimiter', ':');
    await step('a thousand folders', () => operator.list('/m/'), '/m/0.0.0: 1,000');
    await operator.type('Delimiter', '.');
    await step('top of a deep tree', () => operator.list('/m/'), '/m/0. 100,000');
    await step('second level', () => item('/m/0. 100,000').click(), '0. 10,000');
    await step('third level', () => item('0. 10,000').click(), '0:0. 100');
    if (kind === 'etcd') {
        await operator.list('/m/4.4.');
        await operator.press('Measure folders');
        await operator.seesSize('0:0. 100', '1.4 kB');
    }
    assert.deepEqual(operator.problems, []);
});

/**
 * Searches for ten keys that are spread over the whole range. A script in the page presses Stop at the first hit, so
 * that the search cannot finish first.
 */
async function search(operator, context) {
    const hits = operator.find('list', 'Found keys').getByRole('link');
    await operator.page.evaluate(() => new MutationObserver((_, observer) => {
        if (!document.querySelector('.hits a')) return;
        observer.disconnect();
        [...document.querySelectorAll('button')].find(button => button.textContent === 'Stop').click();
    }).observe(document.querySelector('.hits'), { childList: true }));
    let started = performance.now();
    await operator.search('0.0:0.42');
    await operator.sees('Search', /1 found in [\d,]+ of 1,000,000 keys; the rest is not searched yet/);
    context.diagnostic(`first hit: ${Math.round(performance.now() - started)} ms`);
    assert.ok(await operator.find('progressbar', 'Searched keys').evaluate(bar => bar.value > 0 && bar.value < 1000));
    started = performance.now();
    await operator.press('Search further');
    // Each hit has its own time limit, so a slow machine only has to make progress.
    for (let index = 0; index < 10; index++) await hits.nth(index).waitFor();
    await operator.sees('Search', '10 found in 1,000,000 keys.');
    context.diagnostic(`whole search: ${Math.round(performance.now() - started)} ms`);
    assert.deepEqual(await hits.allTextContents(), Array.from({ length: 10 }, (_, index) => keyAt(100_000 * index + 42)));
}
