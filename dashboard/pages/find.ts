/** Search results: pages, forms, resources and objects. */

import { useEffect } from 'preact/hooks';
import { listObjects } from '../api/buckets/listing.ts';
import { baseName } from '../api/buckets/requests.ts';
import { unless } from '../api/http.ts';
import { type Kind, type Results, type SearchHit, search } from '../api/search.ts';
import { currentSession } from '../api/session.ts';
import { pathOf } from '../api/stacks.ts';
import type { Entry } from '../components/palette.tsx';
import { report } from '../components/toasts.tsx';
import { w } from '../i18n/index.ts';
import { plain } from '../i18n/plain.ts';
import { useDebouncedRequest } from '../live/use-debounced-request.ts';
import { bucketHref, currentLocation } from '../routes.ts';
import { allRoutes, quickForms } from './navigation.tsx';

/** The format of request IDs in responses and logs. */
const requestId = /^(req-|tx)[\w-]{8,}$/i;
const textMax = 255;

const named = ({ id, name }: SearchHit) => new URLSearchParams({ name: name || id });

/** The page of each resource type. */
const paths: Readonly<Record<Kind, (resource: SearchHit) => string>> = {
  servers: ({ id }) => `/servers/${id}`,
  volumes: ({ id }) => `/volumes/${id}`,
  networks: ({ id }) => `/networks/${id}`,
  containers: ({ name }) => `/buckets/${encodeURIComponent(name)}`,
  stacks: pathOf,
  secrets: ({ id }) => `/secrets/${id}`,
  images: (resource) => `/images?${named(resource)}`,
  projects: (resource) => `/projects?${named(resource)}`,
  users: (user) => `/users?${named(user)}`,
};

/** These pages show only the current project, although operators can search all. */
const ownOnly: readonly string[] = ['volumes', 'containers', 'stacks'];

const entriesOf = (results: Results): readonly Entry[] =>
  (Object.keys(paths) as Kind[]).flatMap((kind) =>
    (results[kind] ?? [])
      .filter(
        (resource) =>
          !ownOnly.includes(kind) || resource.project_id === currentSession.value?.project?.id,
      )
      .map((resource) => ({
        id: `${kind} ${resource.id}`,
        name: resource.name || resource.id,
        kind: w.palette.kinds[kind],
        href: paths[kind](resource),
      })),
  );

const objectsMax = 8;

/** Objects by `BUCKET/PREFIX`, by an S3 URI, or by a prefix in the bucket that is open. */
async function objectsFor(text: string): Promise<readonly Entry[]> {
  const [page, open] = currentLocation.value.path;
  const [, named, rest = ''] = /^(?:s3:\/\/)?([^/.][^/]*)\/(.*)$/s.exec(text) ?? [];
  const list = async (bucket: string | undefined, prefix: string) => {
    if (bucket === undefined) return [];
    const found = await unless(
      404,
      listObjects(bucket, { prefix, delimiter: '/', limit: String(objectsMax) }),
    );
    return (found ?? []).map(({ id, key, isFolder }) => ({
      id,
      name: id,
      kind: isFolder ? w.folder : w.object,
      href: isFolder
        ? bucketHref(bucket, key)
        : bucketHref(bucket, key.slice(0, key.lastIndexOf('/') + 1), baseName(key)),
    }));
  };
  return (
    await Promise.all([list(named, rest), list(page === 'buckets' ? open : undefined, text)])
  ).flat();
}

export function useFind(typed: string): readonly Entry[] {
  const text = typed.trim().slice(0, textMax);
  const isRequest = requestId.test(text);
  const { found, refusal } = useDebouncedRequest(
    text === '' || isRequest ? undefined : text,
    async () => (await Promise.all([search(text).then(entriesOf), objectsFor(text)])).flat(),
  );
  useEffect(() => {
    if (refusal !== undefined) report(refusal);
  }, [refusal]);
  if (isRequest) {
    const href = `/activity?${new URLSearchParams({ request: text })}`;
    return [{ id: text, name: text, kind: w.palette.kinds.request, href }];
  }
  const forms = quickForms().map(({ label, href }) => ({
    id: href,
    name: label,
    href,
    kind: w.palette.kinds.action,
  }));
  const pages = allRoutes().map(({ name, label }) => ({
    id: name,
    name: label,
    href: `/${name}`,
    kind: w.palette.kinds.page,
  }));
  const here = [...pages, ...forms].filter(({ name }) => plain(name).includes(plain(text)));
  return [...here, ...(found ?? [])];
}
