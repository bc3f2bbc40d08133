/** Routing by the browser's address, so that Back, reload and links work. */
import { signal } from '@preact/signals';

interface PageLocation {
  readonly path: readonly string[];
  readonly query: URLSearchParams;
}

const read = (): PageLocation => ({
  path: location.pathname.split('/').filter(Boolean).map(decodeURIComponent),
  query: new URLSearchParams(location.search),
});

export const currentLocation = signal(read());

export function go(address: string): void {
  history.pushState(null, '', address);
  currentLocation.value = read();
}

export function replace(address: string): void {
  history.replaceState(null, '', address);
  currentLocation.value = read();
}

export function followLinks(): void {
  addEventListener('popstate', () => {
    currentLocation.value = read();
  });
  addEventListener('click', (event) => {
    const link = event.target instanceof Element ? event.target.closest('a') : null;
    const isPlain =
      event.button === 0 && !(event.ctrlKey || event.metaKey || event.shiftKey || event.altKey);
    if (
      link === null ||
      link.download !== '' ||
      !isPlain ||
      link.target !== '' ||
      link.origin !== location.origin
    )
      return;
    event.preventDefault();
    go(link.href);
  });
}

/** The current address with some query parameters changed; `undefined` removes a parameter. */
export function withQuery(changes: Readonly<Record<string, string | undefined>>): string {
  const query = new URLSearchParams(currentLocation.value.query);
  for (const [name, value] of Object.entries(changes))
    if (value === undefined) query.delete(name);
    else query.set(name, value);
  return query.size === 0 ? location.pathname : `${location.pathname}?${query}`;
}

export const queryParam = (name: string): string => currentLocation.value.query.get(name) ?? '';

/** Browsers normalize empty, `.` and `..` segments, so such folders go into the query. */
export function bucketHref(bucket: string, folder = '', file?: string): string {
  const segments = folder.split('/').slice(0, -1);
  const isPlain = segments.every((segment) => !/^\.{0,2}$/.test(segment));
  const query = new URLSearchParams(isPlain ? {} : { prefix: folder });
  if (file !== undefined) query.set('file', file);
  const path = [bucket, ...(isPlain ? segments : [])].map(encodeURIComponent).join('/');
  return `/buckets/${path}${query.size === 0 ? '' : `?${query}`}`;
}
