// Keeps the page as the server has it now. Only what differs is touched, so that focus, scroll position, selected text
// and a screen reader's place survive. Nothing here makes markup from text.

const every = 1000, patience = 15000; // milliseconds
const byId = id => document.getElementById(id);
const toggled = new WeakSet(); // details that the reader has opened or closed

// morph makes a node like a fresh one.
function morph(node, fresh) {
	if (node.isEqualNode(fresh)) return;
	if (node.nodeType !== Node.ELEMENT_NODE) {
		node.nodeValue = fresh.nodeValue;
		return;
	}
	if (toggled.has(node)) fresh.open = node.open;
	for (const name of node.getAttributeNames()) if (!fresh.hasAttribute(name)) node.removeAttribute(name);
	for (const {name, value} of fresh.attributes) if (node.getAttribute(name) !== value) node.setAttribute(name, value);

	// Children are paired by id, and those without one by their order among their like.
	const key = child => child.nodeName + (child.id ?? '');
	const spare = new Map();
	for (const child of [...node.childNodes].reverse()) {
		if (!spare.has(key(child))) spare.set(key(child), []);
		spare.get(key(child)).push(child);
	}
	const children = [...fresh.childNodes].map(child => {
		const old = spare.get(key(child))?.pop();
		if (old) morph(old, child);
		return old ?? child;
	});
	for (const gone of [...spare.values()].flat()) gone.remove();
	let at = node.firstChild;
	for (const child of children) {
		if (at?.nextSibling === child) at = child; // that one has moved down, and is fetched when its turn comes
		if (child === at) at = at.nextSibling;
		else node.insertBefore(child, at);
	}
}

// search hides the rows of a document that lack one of the words typed.
function search(doc) {
	const nothing = doc.getElementById('nothing');
	if (!nothing || !byId('search')) return;
	const words = byId('search').value.toLowerCase().split(/\s+/);
	const kind = document.querySelector('[name=show]:checked').value;
	nothing.hidden = false;
	for (const row of doc.querySelectorAll('#clusters tbody tr')) {
		const text = `${row.textContent} ${row.dataset.labels}`.toLowerCase();
		row.hidden = !words.every(word => text.includes(word));
		if (!row.hidden && (kind === 'all' || row.className === kind)) nothing.hidden = true;
	}
}

function show(html) {
	const fresh = new DOMParser().parseFromString(html, 'text/html');
	const focused = document.activeElement;
	search(fresh);
	document.title = fresh.title;
	morph(document.querySelector('main'), fresh.querySelector('main'));
	if (document.activeElement !== focused) focused.focus({preventScroll: true});
}

let version = '', heard = new Date(), frozen = false;

function say(kind, text) {
	byId('link').className = `state ${kind}`;
	if (byId('link').textContent !== text) byId('link').textContent = text;
}

const since = () => heard.toISOString().slice(11, 19);

function sayRestarted() {
	say('stuck', 'open the new address');
	if (byId('restarted')) return;
	const textContent = `muster web has been restarted, and this page is as of ${since()}. Open the address that it has printed.`;
	byId('troubles').prepend(Object.assign(document.createElement('p'), {id: 'restarted', className: 'notice stuck', textContent}));
}

async function refresh() {
	try {
		const answer = await fetch(location.href, {headers: {'If-None-Match': version}, signal: AbortSignal.timeout(patience)});
		const html = await answer.text();
		if (frozen) return;
		if (answer.status === 404) return sayRestarted(); // a new server has another secret
		if (answer.ok) show(html);
		else if (answer.status !== 304) throw new Error(answer.statusText);
		version = answer.headers.get('ETag');
		heard = new Date();
		say('ready', 'live');
	} catch {
		say('stuck', `no connection since ${since()}`);
	}
}

byId('freeze').hidden = false;
byId('freeze').addEventListener('click', ({target}) => {
	frozen = !frozen;
	target.setAttribute('aria-pressed', frozen);
	if (frozen) say('unknown', `as of ${since()}`);
});
addEventListener('click', ({target}) => {
	const summary = target.closest('summary');
	if (summary) toggled.add(summary.parentNode);
});
addEventListener('input', () => search(document));
addEventListener('keydown', event => {
	if (event.key !== '/' || event.ctrlKey || event.metaKey || !byId('search') || event.target === byId('search')) return;
	event.preventDefault();
	byId('search').focus();
});

for (;;) {
	if (!frozen) await refresh();
	await new Promise(resume => setTimeout(resume, every));
}
