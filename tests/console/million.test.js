// The tree with a million keys. The delimiter decides their shape: one flat folder, a thousand folders, or several levels.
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
    await operator.visit(await cluster.console('root'));
    await operator.go('Keys');
    await item('m/ 1,000,000').waitFor();
    await item('0.0.0:0.99').waitFor();

    /** Reports the time instead of asserting it; FolderScanTests limits the work. */
    async function step(name, action, expected) {
        const [request] = await Promise.all([operator.page.waitForEvent('requestfinished', sent => sent.url().endsWith('/tree')), action()]);
        await item(expected).waitFor();
        const rows = await operator.page.getByRole('treeitem').count();
        assert.ok(rows < 210);
        context.diagnostic(`${name}: ${Math.round(request.timing().responseEnd)} ms, ${rows} rows in the tree`);
    }

    await step('next page of a flat folder', () => item('Show more').click(), '0.0.0:1.99');
    await step('jump to a prefix', () => operator.list('/m/9.9.9:9'), '9.9.9:9.99');
    await operator.type('Delimiter', ':');
    await step('a thousand folders', () => operator.list('/m/'), '/m/0.0.0: 1,000');
    await operator.type('Delimiter', '.');
    await step('top of a deep tree', () => operator.list('/m/'), '/m/0. 100,000');
    await step('second level', () => item('/m/0. 100,000').click(), '0. 10,000');
    await step('third level', () => item('0. 10,000').click(), '0:0. 100');
    assert.deepEqual(operator.problems, []);
});
