// docfx appends ?q=QUERY to the link of a search result, also behind the anchor of a section.
if (location.hash.includes('?q='))
    location.replace(location.hash.split('?q=')[0]);

// A flag that is broken at a hyphen is hard to read.
for (const code of document.querySelectorAll('article :not(pre) > code'))
    code.classList.toggle('flag', /^--[a-z-]+$/.test(code.textContent));

// A long word, such as the name of a metric, may break anywhere, or its table would not fit.
for (const part of document.querySelectorAll('article td, article :not(pre) > code'))
    part.classList.toggle('long', /[^\s-]{36}|\S{50}/.test(part.textContent));

export default {};
