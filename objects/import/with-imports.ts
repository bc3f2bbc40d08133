/** Routes requests to containers that are being imported, and loads this folder lazily. */
import type { Container } from '../containers/container-service.ts';
import type { ObjectRef, ShareBlobs } from '../object-service.ts';
import type { ObjectService } from '../object-store.ts';
import { isImporting } from './import-service.ts';
import type { ImportingService } from './importing-service.ts';

export function withImports(local: ObjectService): ObjectService {
  const { context, importHost } = local.internals;
  let loaded: Promise<ImportingService> | undefined;
  const load = () =>
    (loaded ??= Promise.all([import('./importing-service.ts'), importHost()]).then(
      ([{ importingService }, host]) => importingService({ context, host }, local),
    ));
  const route =
    <A, Rest extends unknown[], R>(
      applies: (first: NoInfer<A>) => boolean,
      usual: (first: A, ...rest: Rest) => Promise<R>,
      pick: (service: ImportingService) => NoInfer<(first: A, ...rest: Rest) => Promise<R>>,
    ) =>
    (first: A, ...rest: Rest): Promise<R> =>
      applies(first)
        ? load().then((service) => pick(service)(first, ...rest))
        : usual(first, ...rest);
  const isIn = ({ container }: { readonly container: Container }) => isImporting(container);
  const isFrom = ({ sources }: ShareBlobs) => sources.some(isIn);
  const isInto = ({ target }: { readonly target: ObjectRef }) => isIn(target);
  const { objects, containers, uploads } = local;

  return {
    ...local,
    objects: {
      put: route(isIn, objects.put, ({ put }) => put),
      get: route(isIn, objects.get, ({ get }) => get),
      head: route(isIn, objects.head, ({ head }) => head),
      update: route(isIn, objects.update, ({ update }) => update),
      move: route(isIn, objects.move, ({ move }) => move),
      delete: route(isIn, objects.delete, (service) => service.delete),
      restore: route(isIn, objects.restore, ({ restore }) => restore),
      copy: route(isInto, objects.copy, ({ copy }) => copy),
      link: route(isIn, objects.link, ({ link }) => link),
      lend: route(isFrom, objects.lend, ({ lend }) => lend),
      hold: route(isFrom, objects.hold, ({ hold }) => hold),
    },
    containers: {
      ...containers,
      list: route(isImporting, containers.list, ({ list }) => list),
      listVersions: route(isImporting, containers.listVersions, ({ listVersions }) => listVersions),
    },
    uploads: { ...uploads, complete: route(isIn, uploads.complete, ({ complete }) => complete) },
  };
}
