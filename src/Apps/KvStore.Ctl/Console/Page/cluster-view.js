// Members, leader, replication and size, now and over time.
import { chart } from './chart.js';
import { followCluster, memberName } from './cluster-state.js';
import { h, refresh } from './dom.js';
import { findingsCard } from './findings.js';
import { clock, millis, number, size } from './format.js';
import { href } from './route.js';
import { name } from './text.js';
import { badge, card, empty, muted, notice, row, select, table, tile } from './widgets.js';

const EVENTS_MAX = 20;

/** @type {View} */
export const clusterView = ({ signal }) => {
    const now = h('div', { class: 'stack' }, empty('Asking the members…')), events = h('div');
    const writes = chart('Revisions per second', number), sizes = chart('Database size', size), lag = chart('Entries behind', number);
    const span = select([['5', 'Last 5 minutes'], ['15', 'Last 15 minutes'], ['60', 'Last hour']], '5', () => render());
    const reads = chart('Latency of a test read', millis), calls = chart('Latency of calls', millis), syncs = chart('Duration of syncs', millis);
    const statistic = select([['mean', 'Mean'], ['p99', '99th percentile']], 'mean', () => render());
    span.ariaLabel = 'Time span';
    statistic.ariaLabel = 'Figure of calls and syncs';
    const render = followCluster(signal, cluster => {
        const since = (cluster.samples.at(-1)?.time ?? 0) - Number(span.value) * 60_000;
        const samples = cluster.samples.filter(sample => sample.time >= since), times = samples.map(sample => sample.time);
        const rates = samples.map((sample, index) => revisionRate(samples[index - 1], sample));
        /** @param {(member: MemberSample | undefined) => number | null | undefined} figure */
        const byMember = figure => cluster.members.map(({ id }) =>
            ({ label: memberName(cluster, id), values: samples.map(sample => figure(sample.members[id]) ?? undefined) }));
        const chosen = /** @type {keyof Durations} */ (statistic.value);
        refresh(now, ...alarms(cluster), ...faults(cluster), ...archiveProblems(cluster), tiles(cluster, rates.at(-1)), card('Members', members(cluster)));
        writes.draw({ times, series: [{ label: 'cluster', values: rates }] });
        sizes.draw({ times, series: byMember(member => member?.size) });
        lag.draw({ times, series: byMember(member => member?.behind) });
        reads.draw({ times, series: byMember(member => member?.readMillis) });
        calls.draw({ times, series: byMember(member => member?.callMillis?.[chosen]), remark: missingMetric(cluster, 'reportsCalls') });
        syncs.draw({ times, series: byMember(member => member?.syncMillis?.[chosen]), remark: missingMetric(cluster, 'reportsSyncs') });
        refresh(events, table('Changes of leader or members', changes(cluster), [
            ['Time', change => clock(change.time)],
            ['Change', change => h('span', {}, change.id ? name(memberName(cluster, change.id)) : 'The cluster', ` ${change.what}`), 'wide'],
        ]));
    });
    return [
        now, findingsCard(signal), row(h('h2', { class: 'grow' }, 'Over time'), row(statistic, span)),
        h('div', { class: 'columns' }, ...[writes, sizes, lag, reads, calls, syncs].map(({ element }) => element)), card('Events', events),
    ];
};

/** @param {Cluster} cluster @param {'reportsCalls' | 'reportsSyncs'} metric */
function missingMetric({ members: all }, metric) {
    const answers = all.map(({ status }) => status?.[metric]);
    return answers.includes(false) && !answers.includes(true) && 'No member reports this in the metrics at its client address.';
}

/** @param {Sample | undefined} before @param {Sample} sample */
function revisionRate(before, sample) {
    if (!before?.revision || !sample.revision || sample.time <= before.time) return undefined;
    return Math.max(0, 1000 * Number(BigInt(sample.revision) - BigInt(before.revision)) / (sample.time - before.time));
}

/** @param {Cluster} cluster */
const alarms = cluster => cluster.alarms.map(({ alarm, member }) =>
    notice('bad', `The ${alarm} alarm is raised for `, name(memberName(cluster, member)), '. ', h('a', { href: href('maintenance') }, 'Go to maintenance')));

/** The states that end by themselves, or that an operator expects. */
const PASSING = new Set(['catching up', 'no leader', 'unstarted']);
/** @param {Member} member */
const toneOf = ({ health }) => PASSING.has(health) ? 'warn' : 'bad';

/** A member that does not answer has its detail beside its address. @param {Member} member */
const isAbsent = ({ health }) => health === 'unreachable' || health === 'unstarted';

/** @param {Cluster} cluster */
const faults = cluster => cluster.members.flatMap(member =>
    member.detail && !isAbsent(member) ? [notice(toneOf(member), name(memberName(cluster, member.id)), `: ${member.detail}.`)] : []);

/** @param {Cluster} cluster */
const archiveProblems = cluster => cluster.members.flatMap(({ id, status }) =>
    status?.archive?.problem ? [notice('warn', 'The archive on ', name(memberName(cluster, id)), `: ${status.archive.problem}.`)] : []);

/** The member that writes knows the lag best. @param {Cluster} cluster */
function archiveTile(cluster) {
    const archives = cluster.members.flatMap(({ id, status }) => status?.archive ? [{ id, ...status.archive }] : []);
    const best = archives.toSorted((a, b) => Number(b.isWriter) - Number(a.isWriter) || a.lagSeconds - b.lagSeconds).at(0);
    if (!best) return undefined;
    const gaps = archives.reduce((sum, archive) => sum + archive.gaps, 0);
    return tile('Archive lag', `${number(best.lagSeconds)} s`, gaps > 0 ? `gaps: ${gaps}` : best.isWriter ? 'is being written' : 'no member writes');
}

/** @param {Cluster} cluster @param {number | undefined} rate */
function tiles(cluster, rate) {
    const statuses = cluster.members.flatMap(member => member.status ?? []), largest = statuses.toSorted((a, b) => b.size - a.size).at(0);
    const voters = cluster.members.filter(member => !member.isLearner).length, leader = cluster.members.find(({ id }) => id === cluster.leader)?.status, term = leader?.term;
    return h('div', { class: 'tiles' },
        tile('Members that answer', `${cluster.members.filter(member => member.status || member.isDenied).length} of ${cluster.members.length}`, `a majority is ${Math.floor(voters / 2) + 1}`),
        tile('Leader', cluster.leader ? name(memberName(cluster, cluster.leader)) : '–', term && `term ${term}`),
        tile('Revision', cluster.revision ?? '–', rate !== undefined && `${number(rate)} per second`),
        tile('Size', largest ? size(largest.size) : '–',
            largest && (largest.quota > 0 ? `${number(100 * largest.size / largest.quota)} % of ${size(largest.quota)}` : `${size(largest.sizeInUse)} in use`)),
        leader?.autoCompaction ? tile('Auto-compaction', leader.autoCompaction.replace('keeps ', ''), leader.autoCompaction === 'off' ? 'all versions are kept' : 'of history is kept') : undefined,
        archiveTile(cluster));
}

/** @type {import('./widgets.js').Column<Member>[]} */
const PLACEMENT = [
    ['Zone', ({ status }) => status?.placement?.zone],
    ['Priority', ({ status }) => status && number(status.placement?.priority ?? 1), 'number'],
];

/** @param {Cluster} cluster */
const members = cluster => table('Members', cluster.members, [
    ['Name', member => h('b', {}, name(member.name))],
    ['State', member => role(cluster, member)],
    ...cluster.members.some(({ status }) => status?.placement) ? PLACEMENT : [],
    ['Behind', ({ status }) => status && number(status.behind), 'number'],
    ['Size', ({ status }) => status && size(status.size), 'number'],
    ['In use', ({ status }) => status && size(status.sizeInUse), 'number'],
    ['Applied', ({ status }) => status?.applied, 'number'],
    ['Release', ({ status }) => status?.release],
    ['Version', ({ status }) => status?.version],
    ['ID', member => muted(name(member.id))],
    ['Address', member => h('div', {}, member.endpoint && name(member.endpoint), isAbsent(member) && h('div', { class: 'muted' }, member.detail)), 'wide'],
]);

/** @param {Cluster} cluster @param {Member} member */
function role(cluster, member) {
    if (member.isDenied && ['healthy', 'unreachable'].includes(member.health)) return badge('plain', 'Unknown');
    if (member.health !== 'healthy') return badge(toneOf(member), member.health[0].toUpperCase() + member.health.slice(1));
    return member.id === cluster.leader ? badge('info', 'Leader') : badge('good', member.isReadReplica ? 'Read replica' : member.isLearner ? 'Learner' : 'Follower');
}

/** What differs between each sample and the one before it, newest first. @param {Cluster} cluster */
const changes = ({ samples }) => samples.slice(1).flatMap(({ time, leader, members: answering }, index) => {
    const before = samples[index];
    return [
        ...Object.keys(before.members).filter(id => !answering[id]).map(id => ({ time, id, what: 'stopped answering' })),
        ...Object.keys(answering).filter(id => !before.members[id]).map(id => ({ time, id, what: 'started answering' })),
        ...leader === before.leader ? [] : [{ time, id: leader, what: leader ? 'became the leader' : 'has no known leader' }],
    ];
}).slice(-EVENTS_MAX).toReversed();
