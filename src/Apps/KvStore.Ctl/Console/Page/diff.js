// Compares two lists of lines in bounded time and memory.

/** The size of the table of common subsequences: 2,000 by 2,000 lines, in 8 MB. */
const CELLS_MAX = 4_000_000;

/** @typedef {{sign: ' ' | '-' | '+', line: string}} Edit */

/** The lengths of the equal start and the equal end, which do not overlap. @param {ArrayLike<string>} a @param {ArrayLike<string>} b */
export function commonEnds(a, b) {
    const shorter = Math.min(a.length, b.length);
    let head = 0, tail = 0;
    while (head < shorter && a[head] === b[head]) head++;
    while (head + tail < shorter && a[a.length - 1 - tail] === b[b.length - 1 - tail]) tail++;
    return { head, tail };
}

/** The edits always lead from `before` to `after`. If `isShortest` is false, fewer might do. @param {string[]} before @param {string[]} after */
export function diff(before, after) {
    const { head, tail } = commonEnds(before, after);
    const a = before.slice(head, before.length - tail), b = after.slice(head, after.length - tail);
    const isShortest = a.length * b.length <= CELLS_MAX;
    const removes = isShortest ? byCommonSubsequence(a, b) : byNearestMatch(a, b);
    const edits = before.slice(0, head).map(kept);
    for (let i = 0, j = 0; i < a.length || j < b.length;) {
        if (a[i] === b[j]) {
            edits.push(kept(a[i]));
            i++;
            j++;
        } else if (j === b.length || (i < a.length && removes(i, j))) edits.push({ sign: '-', line: a[i++] });
        else edits.push({ sign: '+', line: b[j++] });
    }
    return { edits: edits.concat(before.slice(before.length - tail).map(kept)), isShortest };
}

/** @param {string} line @returns {Edit} */
const kept = line => ({ sign: ' ', line });

/** @typedef {(a: string[], b: string[]) => (i: number, j: number) => boolean} Rule Decides whether to remove a[i] or to add b[j]. */

/** @type {Rule} */
const byCommonSubsequence = (a, b) => {
    // Numbers compare in constant time, long lines do not.
    const numbers = new Map(a.map((line, index) => [line, index]));
    const [left, right] = [a, b].map(lines => lines.map(line => numbers.get(line) ?? -1));
    const width = b.length + 1, common = new Uint16Array((a.length + 1) * width);
    for (let i = a.length - 1; i >= 0; i--) {
        for (let j = b.length - 1, at = i * width + j; j >= 0; j--, at--)
            common[at] = left[i] === right[j] ? common[at + width + 1] + 1 : Math.max(common[at + width], common[at + 1]);
    }
    return (i, j) => common[(i + 1) * width + j] >= common[i * width + j + 1];
};

/** Takes linear time: it advances on the side where the other side's line comes sooner. @type {Rule} */
const byNearestMatch = (a, b) => {
    const inA = distances(a), inB = distances(b);
    return (i, j) => inA(b[j], i) <= inB(a[i], j);
};

/** Returns how far a line is from a position, for positions that never decrease. @param {string[]} lines @returns {(line: string, from: number) => number} */
function distances(lines) {
    /** @type {Map<string, number[]>} */
    const places = new Map(lines.map(line => [line, []]));
    for (let index = lines.length - 1; index >= 0; index--) places.get(lines[index])?.push(index);
    return (line, from) => {
        const ahead = places.get(line) ?? [];
        while (ahead[ahead.length - 1] < from) ahead.pop();
        return (ahead.at(-1) ?? Infinity) - from;
    };
}
