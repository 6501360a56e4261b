// Shows each state of member-states.json in a real browser. MemberStatesTests checks that kvctl reports these states to
// the page; here, they replace the state of a real member in kvctl's answers.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { after, afterEach, before, describe, it } from 'node:test';
import { Cluster } from './support/cluster.js';
import { Operator } from './support/operator.js';

const STATES = JSON.parse(readFileSync(new URL('member-states.json', import.meta.url), 'utf8'));
const WITHOUT_STATUS = new Set(['unstarted', 'down', 'storeless']);

describe('states of a member', () => {
    const cluster = new Cluster(), operator = new Operator();
    let address, current;

    before(async () => {
        await cluster.start('kvstore', 1);
        address = await cluster.console('root');
        await operator.start();
        await operator.page.route('**/api/cluster', async route => {
            const answer = await (await route.fetch()).json(), [real] = answer.members;
            const { health, detail = null, server } = current;
            const status = WITHOUT_STATUS.has(server) ? null : real.status;
            answer.members.push({ ...real, id: '2', name: 'other', health, detail, status, isLearner: server === 'learner' });
            await route.fulfill({ json: answer });
        });
    });
    afterEach(() => assert.deepEqual(operator.problems.splice(0), []));
    after(async () => {
        await operator.page.unrouteAll({ behavior: 'ignoreErrors' });
        await Promise.all([operator.stop(), cluster.stop()]);
    });

    for (const state of STATES) it(`shows ${state.health} (${state.server ?? 'running'})`, async () => {
        current = state;
        await operator.visit(address);
        const row = operator.find('region', 'Members').getByRole('row').filter({ hasText: 'other' });
        await row.getByText(state.badge, { exact: true }).waitFor();
        await operator.page.getByRole('status').getByText(state.health === 'healthy' ? 'Healthy' : 'Degraded').waitFor();
        if (state.detail) await operator.reads(state.detail);
    });
});
