// Indents JSON without parsing its values, which would round large numbers and drop repeated names.

/** Deeper levels get no more spaces, so that the result stays within a small multiple of the input. */
const INDENTS_MAX = 12;

const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|\s+/g;

/** Null unless the bytes are a JSON object or array. @param {Bytes} bytes @returns {Bytes | null} */
export function indentJson(bytes) {
    if (!/^\s*[{[]/.test(bytes)) return null;
    try {
        JSON.parse(bytes);
    } catch {
        return null;
    }
    let depth = 0;
    const line = (change = 0) => `\n${'  '.repeat(Math.min(depth += change, INDENTS_MAX))}`;
    return bytes.replace(TOKEN, token => {
        switch (token) {
            case '{': case '[': return token + line(1);
            case '}': case ']': return line(-1) + token;
            case ',': return token + line();
            case ':': return ': ';
            default: return token.trim();
        }
    });
}
