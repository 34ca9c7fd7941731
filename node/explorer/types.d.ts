// Types that many modules use. Comments can name them without an import.

type Content = import('./lib/element.js').Content;
type Chain = import('./lib/chain.js').Chain;
type Client = import('../clients/javascript/src/client.js').Client;
type Names = import('./lib/names.js').Names;
type Summary = import('./network/network.js').Summary;
type NetworkNode = import('./network/nodes.js').NetworkNode;
type Context = import('./views/index.js').Context;
type View = import('./views/index.js').View;
