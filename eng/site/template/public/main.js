// docfx appends ?q=QUERY to the link of a search result, also behind the anchor of a section.
if (location.hash.includes('?q='))
    location.replace(location.hash.split('?q=')[0]);

// A flag that is broken at a hyphen is hard to read. A long name of a metric may break, or its table would not fit.
for (const code of document.querySelectorAll('article :not(pre) > code')) {
    code.classList.toggle('flag', /^--[a-z-]+$/.test(code.textContent));
    code.classList.toggle('long', /[^\s-]{36}/.test(code.textContent));
}

export default {};
