// Tests Kubernetes' objects in a real browser. kvctl decodes them, not the server, so a single member is enough.
import assert from 'node:assert/strict';
import { after, afterEach, before, describe, it } from 'node:test';
import { Cluster, base64 } from './support/cluster.js';
import { configMap, deployment, secret, stored } from './support/kubernetes.js';
import { DESKTOP, Operator, PHONE } from './support/operator.js';

const HTML = '<img src=x onerror=alert(1)>', SCRIPT = '</pre><script>alert(2)</script>';
const WEB = '/registry/deployments/shop/web', DATABASE = '/registry/secrets/shop/database';

describe('kubernetes', () => {
    const cluster = new Cluster(), operator = new Operator(), screenshot = name => operator.screenshot(`kubernetes-${name}`);
    const watch = async () => {
        await operator.go('Watch');
        await operator.press('Watch');
        await operator.reads('Watching');
    };
    let page;

    before(async () => {
        await Promise.all([cluster.start('kvstore', 1), operator.start()]);
        page = operator.page;
        await operator.visit(await cluster.console('root', '--edit'));
    });
    afterEach(() => assert.deepEqual(operator.problems.splice(0), []));
    after(() => Promise.all([operator.stop(), cluster.stop()]));

    it('reads a Deployment as YAML, and sees which fields changed', async () => {
        await watch();
        await cluster.put(WEB, deployment({ generation: 1, replicas: 2, image: 'web:1.0' }));
        await cluster.put(WEB, deployment({ generation: 2, replicas: 5, image: 'web:1.0' }));
        await cluster.put(WEB, deployment({ generation: 3, replicas: 5, image: 'web:1.1' }));
        await operator.sees('Changes', /3 changes.*apps\/v1 Deployment.*\.image "web:1.0" → "web:1.1".*spec.replicas 2 → 5/);
        await screenshot('watch');
        await page.setViewportSize(PHONE);
        await operator.fitsScreen(operator.find('group', 'Changes'));
        await screenshot('phone-watch');
        await page.setViewportSize(DESKTOP);
        await operator.find('link', WEB).first().click();
        await operator.sees('Value', /creationTimestamp: "2026-01-01T00:00:00Z".*replicas: 5.*- image: web:1.1/s);
        await operator.sees('Difference', '2 lines removed, 2 lines added.');
        assert.deepEqual((await page.locator('ins').allTextContents()).map(line => line.trim()), ['generation: 3', '- image: web:1.1']);
        assert.deepEqual(await operator.find('list', 'Changed fields').getByRole('listitem').allTextContents(), [
            'spec.template.spec.containers[name=web].image "web:1.0" → "web:1.1"', 'metadata.generation 2 → 3', 'spec.replicas 2 → 5', 'metadata.generation 1 → 2',
        ]);
        await screenshot('deployment');
        await page.getByLabel('Format').selectOption('JSON');
        assert.equal(JSON.parse(await operator.find('region', 'Value').locator('pre').textContent()).spec.replicas, 5);
        await page.setViewportSize(PHONE);
        await page.getByLabel('Format').selectOption('YAML');
        await operator.fitsScreen(operator.find('group', 'Versions'));
        await screenshot('phone-deployment');
        await page.setViewportSize(DESKTOP);
    });

    it('edits the stored bytes, never the YAML', async () => {
        await operator.press('Edit');
        const area = page.getByLabel('New value');
        assert.match(await area.inputValue(), /^6b 38 73 00 /);
        await page.getByLabel('Notation').selectOption('Text');
        await area.fill((await area.inputValue()).replace('web:1.1', 'web:1.2'));
        await screenshot('edit');
        await operator.answer('Save');
        await operator.sees('Value', 'image: web:1.2');
        assert.deepEqual((await cluster.get(WEB)).value, deployment({ generation: 3, replicas: 5, image: 'web:1.2' }));
    });

    it('gets the data of a Secret only after asking for it', async () => {
        const answers = [], record = response => /\/(value|history)$/.test(response.url()) && answers.push(response.json());
        const hasData = text => text.includes('hunter') || text.includes(base64('hunter'));
        const received = async () => JSON.stringify(await Promise.all(answers), (_, value) => typeof value === 'string' ? value + Buffer.from(value, 'base64') : value);
        await watch();
        page.on('response', record);
        for (const password of ['hunter1', 'hunter2']) await cluster.put(DATABASE, secret({ password }));
        await operator.sees('Changes', /2 changes.*v1 Secret.*data.password/);
        assert.ok(!hasData(await page.content()));
        await operator.find('link', DATABASE).first().click();
        await operator.sees('Value', /Secret data is hidden.*password: .*hidden: 7 bytes/s);
        await operator.sees('History', 'data.password');
        await operator.sees('Difference', 'Secret data is hidden');
        assert.deepEqual(await page.getByLabel('Format').locator('option').allTextContents(), ['YAML', 'JSON']);
        assert.ok(await operator.find('button', 'Edit').isDisabled());
        assert.ok(!hasData(await received()));
        await screenshot('secret');

        await operator.press('Show secret data');
        await operator.sees('Value', `password: ${base64('hunter2')}`);
        await operator.sees('Difference', `password: ${base64('hunter1')}`);
        assert.ok(hasData(await received()));
        page.off('response', record);
        await operator.press('Hide secret data');
        await operator.sees('Value', 'Secret data is hidden');
        assert.ok(!hasData(await page.content()));
    });

    it('shows hostile, unknown, damaged and encrypted values as text', async () => {
        const whole = configMap({ [HTML]: SCRIPT, turned: 'a\u202eb\x1b[2J' });
        const cases = [
            ['markup', whole, SCRIPT],
            ['kind', stored(SCRIPT, HTML, { 7: HTML }), HTML],
            ['custom', JSON.stringify({ apiVersion: 'example.com/v1', kind: 'Widget', spec: { [HTML]: SCRIPT } }), /example.com\/v1 Widget.*kind: Widget/s],
            ['cut', whole.subarray(0, -9), /damaged.*000000 {2}6b 38 73 00/s],
            ['deep', `${'['.repeat(5000)}${']'.repeat(5000)}`, 'Download 10 kB'],
            ['sealed', Buffer.concat([Buffer.from(`k8s:enc:aescbc:v1:${HTML}:`), Buffer.from([0, 200, 7])]), `encrypted by aescbc with key ${HTML}`],
        ];
        const staysText = async () => {
            assert.equal(await page.locator('main img, main script').count(), 0);
            assert.doesNotMatch(await page.locator('main').textContent(), /(?!\n)[\p{Cc}\p{Cf}]/u);
        };
        await watch();
        for (const [name, value] of cases) for (const version of [configMap({ turned: 'a' }), value]) await cluster.put(`/odd/${name}`, version);
        await operator.sees('Changes', `${2 * cases.length} changes`);
        await staysText();
        await operator.go('Keys');
        for (const [name, , shown] of cases) {
            await operator.open(`/odd/${name}`);
            await operator.sees('Value', shown);
            await operator.sees('Difference', 'added.');
            await staysText();
            if (name === 'markup' || name === 'sealed') await screenshot(name);
        }
    });
});
