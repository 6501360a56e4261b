// Users, roles and permissions.
import { call } from './api.js';
import { h } from './dom.js';
import { number } from './format.js';
import { pagedList } from './paged-list.js';
import { href } from './route.js';
import { excerpt, name } from './text.js';
import { badge, card, muted, notice, row, table } from './widgets.js';

/** @type {View} */
export const accessView = ({ params, signal }) => [h('div', { class: 'columns' },
    card('Users', ...pagedList({ label: 'User name', filter: '', signal }, (fields, turn) => call('users', fields, turn), users)),
    card('Roles', ...pagedList({ label: 'Role name', filter: params.role ?? '', signal }, (fields, turn) => call('roles', fields, turn), roles)),
)];

/** @param {Answers['users']} answer */
const users = ({ rows, isEnabled, isRestricted }) => [
    isEnabled === false && notice('warn', 'Authentication is off: every client may do everything.'),
    isEnabled && notice('good', 'Authentication is on.', isRestricted && ' Only root may see other users and their roles.'),
    table('Users', rows, [
        ['User', user => name(user.name)],
        ['Roles', user => row(...user.roles.map(role => h('a', { href: href('access', { role }) }, name(role)))), 'wide'],
    ]),
];

/** @param {Answers['roles']} answer */
const roles = ({ rows }) => [table('Roles', rows, [
    ['Role', role => name(role.name)],
    ['Permissions', role => role.name === 'root' ? badge('warn', 'everything') : h('div', { class: 'stack' },
        ...role.permissions.map(permission),
        role.total > role.permissions.length && muted(`and ${number(role.total - role.permissions.length)} more`)), 'wide'],
])];

/** @param {KeyPermission} granted */
const permission = ({ access, shape, key, end }) => row(badge(access === 'read' ? 'good' : 'warn', access), ...{
    all: [muted('all keys')],
    key: [muted('key'), excerpt(key)],
    prefix: [muted('prefix'), excerpt(key)],
    from: [muted('from'), excerpt(key)],
    range: [muted('from'), excerpt(key), muted('to before'), excerpt(end)],
}[shape]);
