// An application of the package etcd3. It writes keys all the time, and keeps a mirror of their names by a watch.
// The arguments are the endpoints. For each line NAME of standard input, it checks itself and prints "passed NAME".
import assert from 'node:assert/strict';
import { createInterface } from 'node:readline';
import { setTimeout as delay } from 'node:timers/promises';
import { Etcd3 } from 'etcd3';

const PACE_MS = 100;

const client = new Etcd3({
  hosts: process.argv.slice(2),
  defaultCallOptions: (call) => (call.isStream ? {} : { deadline: Date.now() + 10_000 }),
});
let mirror = new Set();

async function retry(work) {
  for (;;) {
    try {
      return await work();
    } catch (error) {
      console.error(`retrying after: ${error.message}`);
      await delay(5 * PACE_MS);
    }
  }
}

function watchFrom(prefix, revision) {
  return client.watch().prefix(prefix).startRevision(revision).watcher();
}

async function listItems() {
  const { header, kvs } = await retry(() => client.getAll().prefix('/items/').exec());
  return { revision: Number(header.revision), names: new Set(kvs.map((pair) => `${pair.key}`)) };
}

// The package resumes a watch by itself. Only a compaction ends the watch, and then the keys must be read again.
async function follow() {
  const { revision, names } = await listItems();
  mirror = names;
  console.log('listed');
  watchFrom('/items/', revision + 1)
    .on('put', (pair) => mirror.add(`${pair.key}`))
    .on('error', follow);
}

async function write() {
  for (let number = 0; ; number++) {
    await retry(() => client.put(`/items/${number}`).value(number));
    await delay(PACE_MS);
  }
}

async function checkMirror(name) {
  const before = await listItems();
  await retry(() => client.put(`/items/${name}`).value(''));
  while (!mirror.has(`/items/${name}`)) await delay(PACE_MS);
  const mirrored = new Set(mirror);
  const after = await listItems();
  assert.deepEqual([...before.names].filter((key) => !mirrored.has(key)), [], 'the watch has missed keys');
  assert.deepEqual([...mirrored].filter((key) => !after.names.has(key)), [], 'the mirror has keys that are gone');
}

// A watcher that is far behind takes one response, and resumes where the package would after a lost connection.
async function checkResuming(name) {
  const prefix = `/large/${name}/`;
  const revisions = [];
  for (let number = 0; number < 30; number++) {
    const { header } = await retry(() => client.put(prefix + number).value('v'.repeat(30_000)));
    revisions.push(Number(header.revision));
  }

  const seen = new Set();
  for (let next = revisions[0]; next <= revisions.at(-1); ) {
    const watcher = watchFrom(prefix, next);
    next = await new Promise((resolve) => {
      watcher.once('data', ({ events }) => {
        events.forEach((event) => seen.add(`${event.kv.key}`));
        resolve(Number(watcher.lastRevision()));
      });
    });
    await watcher.cancel();
  }
  assert.equal(seen.size, revisions.length, 'the resumed watch has missed events');
}

await follow();
void write();
for await (const name of createInterface({ input: process.stdin })) {
  await checkMirror(name);
  await checkResuming(name);
  await retry(() => client.lock('/lock').ttl(5).do(() => client.put('/locked').value(name).exec()));
  console.log(`passed ${name}`);
}
process.exit();
