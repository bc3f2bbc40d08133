/** Rules by which files go by themselves, as S3 has them. Rules of other kinds, made elsewhere, stay as they are. */
import { call, Problem, reach } from '../http.ts';
import { pathOf } from './object-paths.ts';

/** What goes: files, their former versions, or uploads that were never ended. */
export const endings = {
  files: ['Expiration', 'Days'],
  versions: ['NoncurrentVersionExpiration', 'NoncurrentDays'],
  uploads: ['AbortIncompleteMultipartUpload', 'DaysAfterInitiation'],
} as const;
export type Ending = keyof typeof endings;

export interface Rule {
  readonly id: string;
  readonly prefix: string;
  /** Empty for a rule that does something else. */
  readonly ends: readonly { readonly what: Ending; readonly days: number }[];
}

const root = 'LifecycleConfiguration';
const namespace = 'http://s3.amazonaws.com/doc/2006-03-01/';
const address = (container: string) => `/api/s3/${pathOf(container)}?lifecycle`;

async function documentOf(container: string): Promise<Document> {
  try {
    const text = await (await reach(address(container), { mayBeRefused: true })).text();
    return new DOMParser().parseFromString(text, 'application/xml');
  } catch (error) {
    if (!(error instanceof Problem) || error.status !== 404) throw error;
    return document.implementation.createDocument(namespace, root);
  }
}

const childOf = (node: Element, name: string): Element | undefined =>
  [...node.getElementsByTagNameNS('*', name)][0];
const textOf = (node: Element, name: string): string => childOf(node, name)?.textContent ?? '';

export async function rulesOf(container: string): Promise<readonly Rule[]> {
  const nodes = [...(await documentOf(container)).getElementsByTagNameNS('*', 'Rule')];
  return nodes.map((node) => ({
    id: textOf(node, 'ID'),
    prefix: textOf(node, 'Prefix'),
    ends: (Object.keys(endings) as Ending[]).flatMap((what) => {
      const [part, unit] = endings[what];
      const days = Number(textOf(childOf(node, part) ?? (node.cloneNode() as Element), unit));
      return days > 0 ? [{ what, days }] : [];
    }),
  }));
}

export async function addRule(
  container: string,
  { prefix, what, days }: { readonly prefix: string; readonly what: Ending; readonly days: number },
): Promise<void> {
  const all = await documentOf(container);
  const [part, unit] = endings[what];
  const make = (name: string, ...inside: (Element | string)[]): Element => {
    const element = all.createElementNS(namespace, name);
    element.append(...inside);
    return element;
  };
  all.documentElement.append(
    make(
      'Rule',
      make('ID', `${what}-${Date.now()}`),
      make('Filter', make('Prefix', prefix)),
      make('Status', 'Enabled'),
      make(part, make(unit, String(days))),
    ),
  );
  await write(container, all);
}

export async function deleteRule(container: string, id: string): Promise<void> {
  const all = await documentOf(container);
  const nodes = [...all.getElementsByTagNameNS('*', 'Rule')];
  nodes.find((node) => textOf(node, 'ID') === id)?.remove();
  if (nodes.length > 1) await write(container, all);
  else await call(address(container), { method: 'DELETE' });
}

const write = (container: string, all: Document): Promise<void> =>
  call(address(container), { method: 'PUT', body: new XMLSerializer().serializeToString(all) });
