/** The undecoded head of a request, since signatures cover the bytes as sent. */

export interface RequestHead {
  readonly method: string;
  /** The path before `?`, still percent-encoded; characters are bytes (latin1). */
  readonly path: string;
  /** The query after `?`, still encoded; empty for none. */
  readonly query: string;
  /** Lowercase names to latin1 values. Repeated headers are joined by commas, in order. */
  readonly headers: ReadonlyMap<string, string>;
  /** The signer did not sort the values of a repeated parameter. */
  readonly keepsValueOrder?: boolean;
}

/** `rawHeaders` as Node gives them: name, value, name, value … */
export function readHead(method: string, url: string, rawHeaders: readonly string[]): RequestHead {
  const question = url.indexOf('?');
  const path = question < 0 ? url : url.slice(0, question);
  const query = question < 0 ? '' : url.slice(question + 1);
  const headers = new Map<string, string>();
  for (let at = 0; at + 1 < rawHeaders.length; at += 2) {
    const name = (rawHeaders[at] ?? '').toLowerCase();
    const value = rawHeaders[at + 1] ?? '';
    const before = headers.get(name);
    headers.set(name, before === undefined ? value : `${before},${value}`);
  }
  return { method, path: absolutePath(path), query, headers };
}

/**
 * Clients send an option that is not set as an empty header. These headers keep their meaning when
 * empty: metadata is stored, and a condition, a source or a key for encryption must not be dropped.
 */
const neverEmpty =
  /^x-amz-(meta-|copy-source|checksum-(?!mode|algorithm|type)|if-|server-side-encryption-customer)/;

export function withoutEmptyOptions(head: RequestHead): RequestHead {
  let headers: Map<string, string> | undefined;
  for (const [name, value] of head.headers)
    if (value === '' && name.startsWith('x-amz-') && !neverEmpty.test(name)) {
      headers ??= new Map(head.headers);
      headers.delete(name);
    }
  return headers === undefined ? head : { ...head, headers };
}

/** A proxy-style request line (`GET http://host/path`) keeps only its path. */
function absolutePath(path: string): string {
  if (path.startsWith('/')) return path;
  const scheme = /^https?:\/\/[^/]*/i.exec(path);
  const rest = scheme === null ? path : path.slice(scheme[0].length);
  return rest.startsWith('/') ? rest : `/${rest}`;
}
