/** The address of an NBD export, as `pileus volume export` prints it. */
import { Failure } from '#common/failure';
import type { NbdExport } from '#common/system/nbd-file';

export interface ExportAddress {
  readonly uri: string;
  /** For `nbds://`: `IDENTITY:KEY`. */
  readonly psk?: string | undefined;
}

const uriPattern = /nbds?:\/\/[^\s"]+/;

export const isAddress = (text: string): boolean => /^[a-z+]+:\/\//.test(text);

/** `text` is a URI, or the whole output of the command, as text or JSON. */
export function parseAddress(text: string): ExportAddress {
  const url = URL.parse(uriPattern.exec(text)?.[0] ?? '');
  if (url === null || url.port === '' || url.pathname.length < 2)
    throw bad('The address is not nbd://HOST:PORT/SECRET. Get it from pileus volume export');
  if (url.protocol === 'nbd:') return { uri: url.href };
  const psk = text.match(/[\w.-]+:[0-9a-f]{64}\b/g)?.find((one) => one.startsWith(url.username));
  if (psk !== undefined) return { uri: url.href, psk };
  throw bad(
    'A TLS export needs its key. Give - as the volume, and the output of the export on standard input',
  );
}

export function endpointOf({ uri, psk }: ExportAddress): Pick<NbdExport, 'exportName' | 'server'> {
  const { hostname, port, pathname } = new URL(uri);
  const server = { host: hostname.replace(/^\[|\]$/g, ''), port, psk };
  return { exportName: decodeURIComponent(pathname.slice(1)), server };
}

/** An export's name begins with it. */
export const volumeIdOf = (address: ExportAddress): string =>
  endpointOf(address).exportName.replace(/\..*/, '');

const bad = (message: string) => new Failure('invalid', 'bad-arguments', message);
