/** The address of an NBD export, as `pileus volume export` prints it. */
import { Failure } from '../failure.ts';

export interface ExportAddress {
  readonly uri: string;
  /** The pre-shared key for `nbds://`: `IDENTITY:KEY`. */
  readonly psk?: string | undefined;
  /**
   * Gateways that serve the export too, as `HOST:PORT`. They are tried in order, before the URI's
   * gateway.
   */
  readonly addresses?: readonly string[] | undefined;
}

const uriPattern = /nbds?:\/\/[^\s"]+/;
const addressesPattern = /\baddresses(?: +(\S+)|":\s*\[((?:\s*"[^"]*",?)*))/;

export const isAddress = (text: string): boolean => /^[a-z+]+:\/\//.test(text);

/** `text` is a URI, or the whole output of the command, as text or JSON. */
export function parseAddress(text: string): ExportAddress {
  const url = URL.parse(uriPattern.exec(text)?.[0] ?? '');
  if (url === null || url.port === '' || url.pathname.length < 2)
    throw bad('The address is not nbd://HOST:PORT/SECRET. Get it from pileus volume export');
  const [, line, list = line] = addressesPattern.exec(text) ?? [];
  const addresses = list?.match(/[^\s",]+/g) ?? undefined;
  const wrong = addresses?.find((one) => !URL.parse(`nbd://${one}`)?.port);
  if (wrong !== undefined)
    throw bad(`The gateway ${wrong} is not HOST:PORT. Get the export from pileus volume export`);
  if (url.protocol === 'nbd:') return { uri: url.href, addresses };
  const psk = text.match(/[\w.-]+:[0-9a-f]{64}\b/g)?.find((one) => one.startsWith(url.username));
  if (psk !== undefined) return { uri: url.href, psk, addresses };
  throw bad(
    'A TLS export needs its key. Give - as the volume, and the output of the export on standard input',
  );
}

/** Each gateway once, as `HOST:PORT`, in the order in which they are tried. */
export const gatewaysOf = ({ uri, addresses = [] }: ExportAddress): string[] => [
  ...new Set([...addresses, new URL(uri).host]),
];

/** A cloud that listens on all interfaces and has no public name prints the loopback address. */
export function uriSeenFrom(apiUrl: string, uri: string): string {
  const url = new URL(uri);
  if (url.hostname === '127.0.0.1') url.hostname = new URL(apiUrl).hostname;
  return url.href;
}

export const exportNameOf = ({ uri }: ExportAddress): string =>
  decodeURIComponent(new URL(uri).pathname.slice(1));

/** An export's name begins with its volume's ID. */
export const volumeIdOf = (address: ExportAddress): string =>
  exportNameOf(address).replace(/\..*/, '');

/** An export stays the same when another gateway serves it. */
export const isSameExport = (one: ExportAddress, other: ExportAddress): boolean =>
  exportNameOf(one) === exportNameOf(other) && one.psk === other.psk;

const bad = (message: string) => new Failure('invalid', 'bad-arguments', message);
