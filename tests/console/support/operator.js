// Drives the console in a browser as a person would. Elements are found by role and label, as by a screen reader.
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { chromium } from 'playwright-core';
import { ROOT } from './cluster.js';

const PATIENCE_MILLIS = 90_000;
export const DESKTOP = { width: 1280, height: 800 }, PHONE = { width: 390, height: 800 };

export class Operator {
    #browser;
    #origin;
    /** Errors of scripts, violations of the content policy, alerts, and requests to other origins. */
    problems = [];
    page;

    async start() {
        const executablePath = process.env.PATH.split(delimiter).map(folder => join(folder, 'chromium')).find(existsSync);
        assert.ok(executablePath, 'chromium is not on PATH');
        this.#browser = await chromium.launch({
            executablePath,
            args: ['--disable-gpu', '--disable-quic', '--no-first-run', '--disable-background-networking', '--disable-component-update', '--disable-sync',
                '--no-proxy-server', '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1'],
        });
        this.page = await this.#browser.newPage({ viewport: DESKTOP });
        this.page.setDefaultTimeout(PATIENCE_MILLIS);
        this.page.on('pageerror', error => this.problems.push(error.stack));
        this.page.on('console', message => /Content.Security.Policy|Trusted|^Error:/.test(message.text()) && this.problems.push(message.text()));
        this.page.on('dialog', dialog => this.problems.push(dialog.message()) && dialog.dismiss());
        this.page.on('request', request => new URL(request.url()).origin === this.#origin || this.problems.push(request.url()));
    }

    async visit(address) {
        await this.page.goto('about:blank');
        this.#origin = new URL(address).origin;
        await this.page.goto(address);
    }

    /** Opens a page in its initial state. */
    async go(title) {
        const link = this.page.getByRole('navigation').getByRole('link', { name: title });
        if (this.page.url().endsWith(await link.getAttribute('href'))) return;
        const old = await this.page.locator('h1').elementHandle();
        await link.click();
        await old.waitForElementState('hidden');
    }

    find(role, name) {
        return this.page.getByRole(role, { name, exact: true });
    }

    /** Waits until a card contains a text. */
    sees(card, text) {
        return this.find('region', card).filter({ hasText: text }).waitFor();
    }

    reads(text) {
        return this.page.getByText(text).first().waitFor();
    }

    press(name) {
        return this.find('button', name).click();
    }

    type(label, text) {
        return this.page.getByLabel(label, { exact: true }).fill(text);
    }

    async list(prefix) {
        await this.type('Prefix or key', prefix);
        await this.press('List');
    }

    async open(key) {
        await this.type('Prefix or key', key);
        await this.press('Open key');
    }

    async search(part) {
        await this.type('Part of a key', part);
        await this.press('Search');
    }

    /** Presses a button of the open dialog. */
    answer(name) {
        return this.page.getByRole('dialog').getByRole('button', { name }).click();
    }

    /** Waits until a folder of the tree shows a size. */
    seesSize(folder, size) {
        return this.find('treeitem', folder).filter({ has: this.page.getByText(size, { exact: true }) }).waitFor();
    }

    /** Waits until the tree has marked a key, and checks that its row is in the visible part of the tree. */
    async seesRevealed(name) {
        const row = this.page.getByRole('treeitem', { name, exact: true, selected: true });
        assert.ok(await row.evaluate(element => {
            const [inner, outer] = [element, element.closest('.card')].map(box => box.getBoundingClientRect());
            return inner.top >= outer.top && inner.bottom <= outer.bottom;
        }), `${name} is scrolled out of the tree`);
    }

    /** Checks that the page, and these parts of it, need no scrolling sideways. */
    async fitsScreen(...parts) {
        for (const part of [this.page.locator('html'), ...parts])
            assert.equal(await part.evaluate(element => element.scrollWidth - element.clientWidth), 0, `${part} is too wide`);
    }

    screenshot(name) {
        return this.page.screenshot({ path: join(ROOT, '.cache/console-screenshots', `${name}.png`), fullPage: true, caret: 'initial' });
    }

    stop() {
        return this.#browser?.close();
    }
}
