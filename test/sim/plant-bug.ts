/** Preloaded by `planted-bugs.ts`: applies the edits in its URL to the modules as they load. */
import { registerHooks } from 'node:module';
import type { Edit } from './bug.ts';

const edits: readonly Edit[] = JSON.parse(new URL(import.meta.url).searchParams.get('edits') ?? '');
const editsByUrl = Map.groupBy(edits, ({ file }) => new URL(`../../${file}`, import.meta.url).href);

registerHooks({
  load: (url, context, nextLoad) => {
    const loaded = nextLoad(url, context);
    const own = editsByUrl.get(url);
    if (own === undefined) return loaded;
    const source = own.reduce((text, { from, to }) => text.replace(from, to), `${loaded.source}`);
    return { ...loaded, source };
  },
});
