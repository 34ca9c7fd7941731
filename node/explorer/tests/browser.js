// Starts a Chromium that reaches only this machine.

import { existsSync } from 'node:fs';
import { createRequire } from 'node:module';
import { delimiter, join } from 'node:path';

const FOLDERS = (process.env.PATH ?? '').split(delimiter);
/** The headless shell opens a page twice as fast, because it builds no browser window around it. */
const NAMES = ['chromium-headless-shell', 'chromium', 'chromium-browser', 'google-chrome'];
const PROGRAMS = NAMES.flatMap((name) => FOLDERS.map((folder) => join(folder, name)));
/** A name for localhost that a page takes for another host. */
export const OTHER_HOST = 'other.test';
/** Chromium looks up its maker's hosts at each start. With these flags it asks no resolver or proxy. */
const FLAGS = [`--host-resolver-rules=MAP ${OTHER_HOST} localhost, MAP * ~NOTFOUND, EXCLUDE localhost, EXCLUDE 127.0.0.1`, '--no-proxy-server', '--disable-quic'];
/** The tests sign their certificates themselves. Playwright's option for this does not reach a shared worker. */
const ANY_CERTIFICATE = '--ignore-certificate-errors';

/** Ends a wait that hangs. Playwright's default of 30 s is too short on an overloaded machine. */
export const WAIT_MAX_MS = 120_000;

/** If a tool is missing, the error says how to install it. @type {() => Promise<import('playwright-core').Browser>} */
export async function startBrowser() {
  let playwright;
  try {
    playwright = createRequire(import.meta.url)('playwright-core');
  } catch (cause) {
    throw new Error('playwright-core is not installed: run `npm install` in node/explorer', { cause });
  }
  const executablePath = process.env.CHROMIUM ?? PROGRAMS.find(existsSync);
  if (!executablePath) throw new Error('there is no Chromium: run `apt-get install chromium-headless-shell`, or set CHROMIUM to its path');
  return playwright.chromium.launch({ executablePath, args: [...FLAGS, ANY_CERTIFICATE] });
}
