// The page and its parameters live in the fragment of the address, so reload, back and bookmarks work.

/** Browsers refuse addresses of megabytes. A longer parameter is left out, and so does not survive a reload. */
const PARAMETER_LENGTH_MAX = 8192;

/** @param {string} page @param {Record<string, string>} params */
export function href(page, params = {}) {
    const query = new URLSearchParams(Object.entries(params).filter(([, value]) => value.length <= PARAMETER_LENGTH_MAX)).toString();
    return query ? `#${page}?${query}` : `#${page}`;
}

export function route() {
    const [page, ...query] = location.hash.slice(1).split('?');
    return { page, params: Object.fromEntries(new URLSearchParams(query.join('?'))) };
}

/** Changes parameters without building the page again. @param {Record<string, string>} changes */
export function remember(changes) {
    const { page, params } = route();
    history.replaceState(null, '', href(page, { ...params, ...changes }));
}
