// Objects as Kubernetes' API server stores them: "k8s\0", then the type and the object in protobuf.

const varint = value => value < 128 ? [value] : [value % 128 + 128, ...varint(Math.floor(value / 128))];

/**
 * Encodes a protobuf message from its fields by number. A value is a number, text, bytes, a message, or an array for a
 * repeated field.
 */
export const message = fields => Buffer.concat(Object.entries(fields).flatMap(([number, values]) => [values].flat().map(value => {
    if (typeof value === 'number') return Buffer.from([...varint(8 * number), ...varint(value)]);
    const bytes = typeof value === 'string' || Buffer.isBuffer(value) ? Buffer.from(value) : message(value);
    return Buffer.concat([Buffer.from([...varint(8 * number + 2), ...varint(bytes.length)]), bytes]);
})));

export const stored = (apiVersion, kind, fields) => Buffer.concat([Buffer.from('k8s\0'), message({ 1: { 1: apiVersion, 2: kind }, 2: fields })]);

const map = entries => Object.entries(entries).map(([key, value]) => ({ 1: key, 2: value }));
const metadata = (name, more) => ({ 1: name, 3: 'shop', 8: { 1: 1_767_225_600 }, ...more });

export const deployment = ({ generation, replicas, image }) => stored('apps/v1', 'Deployment', {
    1: metadata('web', { 7: generation, 11: map({ app: 'web' }) }),
    2: { 1: replicas, 2: { 1: map({ app: 'web' }) }, 3: { 2: { 2: { 1: 'web', 2: image } } } },
});

export const configMap = data => stored('v1', 'ConfigMap', { 1: metadata('settings'), 2: map(data) });

export const secret = data => stored('v1', 'Secret', { 1: metadata('database'), 2: map(data), 3: 'Opaque' });
