// Reloads the page when its node has a new remote.
//
// The content security policy names each remote, and a page or worker keeps the policy that it was
// loaded with. Other tabs keep the old worker alive, so the reloaded page uses another worker name.

const STORAGE_KEY = 'tintype-new-remotes';
/** Limits the reloads of a tab, even if a node keeps changing its address. */
const NEW_REMOTES_MAX = 64;

/** The URLs that this tab has reloaded for. Each gets one reload, since a proxy's policy may block it for good. */
const tried = readTried();

export const WORKER_NAME = ['tintype', ...tried].join(' ');

/** @returns {string[]} */
function readTried() {
  try {
    return JSON.parse(sessionStorage.getItem(STORAGE_KEY) ?? '[]');
  } catch {
    return [];
  }
}

/** @type {(summary: Summary) => void} */
export function reloadForNewRemotes({ nodes }) {
  const blocked = nodes.filter(({ barrier }) => barrier === 'policy').map(({ url }) => `${url}`);
  const added = blocked.filter((url) => !tried.includes(url));
  const isTyping = document.activeElement instanceof HTMLInputElement && document.activeElement.value !== '';
  if (added.length === 0 || tried.length >= NEW_REMOTES_MAX || isTyping) return;
  tried.push(...added);
  try {
    sessionStorage.setItem(STORAGE_KEY, JSON.stringify(tried.sort()));
  } catch {
    // Without storage, the page could reload forever.
    return;
  }
  location.reload();
}
