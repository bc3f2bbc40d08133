/** What the palette finds: pages and forms at once, and things as soon as the cloud has answered. */
import { useEffect } from 'preact/hooks';
import { type Found, type Kind, type Results, search } from '../api/search.ts';
import { who } from '../api/session.ts';
import { pathOf } from '../api/stacks.ts';
import type { Entry } from '../components/palette.tsx';
import { report } from '../components/toasts.tsx';
import { w } from '../i18n/index.ts';
import { plain } from '../i18n/plain.ts';
import { useAnswer } from '../live/use-answer.ts';

/** As the cloud names requests in answers and in its log. */
const requestId = /^(req-|tx)[\w-]{8,}$/i;
const textMax = 255;

const named = ({ id, name }: Found) => new URLSearchParams({ name: name || id });

/** Where each kind of thing is shown. */
const places: Readonly<Record<Kind, (thing: Found) => string>> = {
  servers: ({ id }) => `/servers/${id}`,
  volumes: (thing) => `/volumes?${named(thing)}`,
  networks: (thing) => `/networks?${named(thing)}`,
  containers: ({ name }) => `/buckets/${encodeURIComponent(name)}`,
  stacks: pathOf,
  secrets: ({ id }) => `/secrets/${id}`,
  images: (thing) => `/images?${named(thing)}`,
  projects: (thing) => `/projects?${named(thing)}`,
  users: () => '/projects',
};

/** Their pages show those of one's own project only, though operators find all. */
const ownOnly: readonly string[] = ['volumes', 'containers', 'stacks'];

const entriesOf = (results: Results): readonly Entry[] =>
  (Object.keys(places) as Kind[]).flatMap((kind) =>
    (results[kind] ?? [])
      .filter((thing) => !ownOnly.includes(kind) || thing.project_id === who.value?.project?.id)
      .map((thing) => ({
        id: `${kind} ${thing.id}`,
        name: thing.name || thing.id,
        kind: w.palette.kinds[kind],
        href: places[kind](thing),
      })),
  );

const forms: readonly Entry[] = [
  ['/servers?new', w.forms.server],
  ['/volumes?new', w.forms.volume],
  ['/networks?new', w.forms.network],
  ['/buckets?new', w.forms.bucket],
  ['/stacks?new', w.forms.stack],
  ['/secrets?new', w.forms.secret],
].map(([href = '', name = '']) => ({ id: href, name, href, kind: w.palette.kinds.action }));

export function useFind(typed: string, pages: readonly Entry[]): readonly Entry[] {
  const text = typed.trim().slice(0, textMax);
  const isRequest = requestId.test(text);
  const { found, refusal } = useAnswer(text === '' || isRequest ? undefined : text, async () =>
    entriesOf(await search(text)),
  );
  useEffect(() => {
    if (refusal !== undefined) report(refusal);
  }, [refusal]);
  if (isRequest) {
    const href = `/activity?${new URLSearchParams({ request: text })}`;
    return [{ id: text, name: text, kind: w.palette.kinds.request, href }];
  }
  const possible = forms.filter(({ href }) => pages.some((page) => href === `${page.href}?new`));
  const here = [...possible, ...pages].filter(({ name }) => plain(name).includes(plain(text)));
  return [...here, ...(found ?? [])];
}
