// Shows the view that the address names, and draws it again whenever the network has news.
//
// The first view needs only a part of the files. The others are loaded right after it, and not when somebody wants them: the node may be
// gone by then.

import * as forms from '../clients/javascript/src/identity.js';
import { measure } from './drawings/drawing.js';
import { h, render } from './lib/element.js';
import { Names } from './lib/names.js';
import { link, parse } from './lib/routes.js';
import { headline } from './network/headline.js';
import { anyNews, noNews, whoAnswers } from './network/news.js';
import { Samples } from './network/samples.js';
import { REQUEST_MS } from './network/survey.js';
import { failure, notFound, oldChain, otherChain, wentBack } from './views/messages.js';
import { now } from './views/now.js';
import { heading } from './views/parts.js';
import { needsToken } from './views/token.js';

/** A view is loaded again at most this often. */
const RELOAD_MS = 1000;
/** A view that has loaded its content is drawn again at most this often. */
const REDRAW_MS = 900;
/** Until then, the view before stays. */
const SLOW_MS = 300;
/** The last views whose `local` is kept. */
const LOCALS_MAX = 20;

/** @typedef {{ data?: any, error?: any, network?: Summary }} Loaded what a view has loaded or why it could not, and the network at that time */

export class Page {
  #main;
  /** The id of the chain for which the page was opened, if the address had one. */
  #named;
  #samples = new Samples();
  /** The names that the nodes gave themselves. They count until the chain is open. */
  #firstNames = new Names(forms);
  /** The views that are there (`views/index.js`). @type {Record<string, import('./views/index.js').View>} */
  #views = { '': now };
  /** @type {Summary | null} */
  #network = null;
  /** @type {Chain | null} */
  #chain = null;
  #isOpeningChain = false;
  /** Whether the chain went back since it was opened. Its client remembers blocks that are gone. */
  #isChainOld = false;
  /** What the page says about this, until it is dismissed. @type {Summary['reset']} */
  #reset = null;
  /** Whether a part of this page could not be loaded. Its node may be gone. */
  #isIncomplete = false;

  /** What the last views remember, by their addresses. @type {Map<string, any>} */
  #locals = new Map();

  /** What the views get. @type {any} */
  context = null;
  /** The context of the view that is loading. @type {any} */
  #next = null;
  /** @type {Loaded} */
  #loaded = {};
  /** The network when the newest load began, and the time at which that load ended. @type {{ network: Summary | null, time: number }} */
  #loadedAt = { network: null, time: 0 };
  #drawnAt = 0;

  /** @type {(main: HTMLElement, named: string | undefined) => void} */
  constructor(main, named) {
    this.#main = main;
    this.#named = named;
  }

  /** Shows the view that the address names. */
  async open() {
    const context = {
      route: parse(location.hash),
      samples: this.#samples,
      local: this.#localOf(location.hash),
      redraw: () => this.#draw(),
      reload: () => this.reload(),
    };
    this.#next = context;
    const show = (/** @type {Loaded} */ loaded) => {
      // Another view was opened in the meantime.
      if (this.#next !== context) return;
      [this.context, this.#loaded] = [context, loaded];
      this.#draw();
    };
    // From one snapshot to the next, the old one stays until the new one is there. So one can drag the slider.
    const isOther = this.context?.route.page !== context.route.page;
    const timer = isOther ? setTimeout(show, SLOW_MS, {}) : undefined;
    const loaded = await this.#load(context);
    clearTimeout(timer);
    show(loaded);
  }

  /** What a view remembers, such as how much of a list it shows. Who goes back finds it again. @type {(address: string) => any} */
  #localOf(address) {
    const local = this.#locals.get(address) ?? {};
    this.#locals.delete(address);
    this.#locals.set(address, local);
    if (this.#locals.size > LOCALS_MAX) this.#locals.delete([...this.#locals.keys()][0]);
    return local;
  }

  /** Shows the news of the network. @type {(summary: Summary) => void} */
  update(summary) {
    const hasGoneBack = this.#network !== null && this.#network.reset?.count !== summary.reset?.count;
    const isUnlocked = this.#network?.locked && !summary.locked;
    const before = hasGoneBack ? null : this.#network;
    // Lists do not move while somebody points at them. After a tap, a phone would point at them for ever.
    const canPoint = matchMedia('(hover: hover)').matches;
    const isHeld = before && this.#main.querySelector(canPoint ? '.live:hover, .live:focus-within' : '.live:focus-within');
    this.#network = isHeld ? { ...summary, transactions: before.transactions, blocks: before.blocks, isHeld: true } : summary;
    if (hasGoneBack) this.#forget(summary.reset);
    if (this.#chain) {
      this.#chain.client.nodes = summary.urls;
      this.#samples.refresh(this.#chain.client);
      this.#chain.readUnit();
      this.#chain.readNames();
    }
    this.#samples.observe(summary);
    this.#openChain();
    if (isUnlocked) this.reload();
    // A page that loads its content shows little of the news, and drawing a long list again and again would keep the browser busy.
    if (!this.#loaded.data || Date.now() > this.#drawnAt + REDRAW_MS) this.#draw();
    if (this.#isOld(summary)) this.reload();
  }

  /**
   * Every view is out of date after any news, unless it says otherwise. So is every error: what is
   * not found now may come with the next block.
   * @type {(summary: Summary) => boolean}
   */
  #isOld(summary) {
    const [{ route, local }, { data }, { network: then, time }] = [this.context, this.#loaded, this.#loadedAt];
    const view = this.#views[route.page];
    if (!view?.load || !then || Date.now() < time + Math.max(RELOAD_MS, REQUEST_MS * (data?.requests ?? 0))) return false;
    if ((!data || local.survey) && whoAnswers(summary) !== whoAnswers(then)) return true;
    const newsOf = data && route.at !== undefined ? noNews : (data && view.newsOf) || anyNews;
    return Boolean(local.survey?.isReused) || newsOf(summary, data) !== newsOf(then, data);
  }

  /** Drops all that was loaded before the chain went back. @param {Summary['reset']} reset */
  #forget(reset) {
    this.#reset = reset;
    this.#isChainOld = true;
    this.#samples = new Samples();
    this.#firstNames = new Names(forms);
    this.#locals.clear();
    this.#loaded = {};
    // With a new context, no load that is on its way counts.
    this.open();
  }

  /**
   * Loads the rest of the page, and opens the chain. Does so again if it went back, or if the node
   * has begun another one.
   */
  async #openChain() {
    if (this.#isOpeningChain || !this.#network?.chain || (this.#chain?.id === this.#network.chain.id && !this.#isChainOld)) return;
    this.#isOpeningChain = true;
    const resets = this.#network.reset?.count;
    try {
      const [{ views }, { Chain }] = await Promise.all([import('./views/index.js'), import('./lib/chain.js')]);
      const chain = await Chain.open(this.#network.urls, this.#named);
      await Promise.all([chain.readUnit(), chain.readNames()]);
      this.#chain = chain;
      this.#isChainOld = resets !== this.#network.reset?.count;
      this.#views = views;
      await this.open();
      this.#isIncomplete = false;
    } catch {
      // The next summary tries again.
      this.#isIncomplete = this.#views.blocks === undefined;
    }
    this.#isOpeningChain = false;
  }

  /** @type {(context: any) => Promise<Loaded>} */
  async #load(context) {
    const view = this.#views[context.route.page];
    if (!view?.load || !this.#chain || this.#isChainOld || !this.#network) return {};
    const network = this.#network;
    const begun = (this.#loadedAt = { network, time: Infinity });
    // The page draws with `context` meanwhile, which gives it newer summaries.
    const result = view.load({ ...this.#complete(context) }).then(
      (data) => ({ data, network }),
      (error) => ({ error, network }),
    );
    return result.finally(() => (begun.time = Date.now()));
  }

  /** Loads the view that is shown again. */
  async reload() {
    const { context } = this;
    const loading = this.#load(context);
    const begun = this.#loadedAt;
    const loaded = await loading;
    // A load that began later has the newer content, even if it ends first.
    if (begun !== this.#loadedAt) return;
    // What is shown already stays when the nodes fail for a moment.
    if (context !== this.context || (loaded.error?.code === 'unreachable' && this.#loaded.data)) return;
    this.#loaded = loaded;
    this.#draw();
  }

  /** @type {(context: any) => any} */
  #complete(context) {
    const [network, chain] = [this.#network, this.#chain];
    const names = chain?.names ?? this.#firstNames;
    // Until the validators are verified, a node could give one the name of another.
    if (network && (!chain || chain.trust === 'unverified' || network.verified?.chain === chain.id)) names.add(network.nodes);
    return Object.assign(context, { network, chain, names });
  }

  #draw() {
    if (this.#network?.locked) return render(this.#main, needsToken(this.#network.locked));
    // Until there is news, the page keeps what the node has written into it.
    if (!this.#network?.isKnown) return;
    this.#drawnAt = Date.now();
    this.#complete(this.context);
    const draw = () => render(this.#main, [this.#notice(), this.#alarm(), oldChain(this.#network?.last), this.#content()]);
    draw();
    if (measure(this.#main)) draw();
  }

  /** @type {() => Content} */
  #notice() {
    const dismiss = () => {
      this.#reset = null;
      this.#draw();
    };
    return this.#reset && this.#chain?.trust !== 'other' && wentBack(this.#reset, dismiss);
  }

  /** What is wrong with the whole chain. The first page has it as its title. @type {() => Content} */
  #alarm() {
    const parts = this.#network && this.context.route.page !== '' ? headline(this.#network) : [];
    const text = parts.filter(({ isWrong, isDetail }) => isWrong && !isDetail).map((part) => part.text);
    return parts[0]?.isWrong && h('p', { class: 'alarm' }, h('a', { href: link('') }, text));
  }

  /** @type {() => Content} */
  #content() {
    const view = this.#views[this.context.route.page];
    if (this.#chain?.trust === 'other') return otherChain(this.#chain, this.#named);
    if (this.#loaded.error) return failure(this.#loaded.error, this.context, this.#loaded.network);
    if (!view && this.#chain) return notFound();
    if (!view && this.#isIncomplete) return heading('This page is not complete', 'Its node stopped while it was loading. Open the page of another node.');
    if (!view || (view.load && !this.#loaded.data)) return heading('Loading…');
    return view.show(this.context, this.#loaded.data);
  }
}
