// The latest state of the cluster and its samples, for the header and the pages.
import { call } from './api.js';

/** As many as kvctl keeps. */
const SAMPLES_MAX = 1800;

const updates = new EventTarget();
/** @type {Cluster | undefined} */
let latest;

export async function updateCluster() {
    const known = latest?.samples ?? [];
    const answer = await call('cluster', { after: String(known.at(-1)?.number ?? 0) });
    latest = { ...answer, samples: [...known, ...answer.samples].slice(-SAMPLES_MAX) };
    updates.dispatchEvent(new Event('update'));
    return latest;
}

/** Renders now and after each update. Returns a function that renders again. @param {AbortSignal} signal @param {(cluster: Cluster) => void} render */
export function followCluster(signal, render) {
    const again = () => latest && render(latest);
    updates.addEventListener('update', again, { signal });
    again();
    return again;
}

/** @param {Cluster} cluster @param {Int64} id */
export const memberName = (cluster, id) => cluster.members.find(member => member.id === id)?.name || id;
