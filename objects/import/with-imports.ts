/** Routes requests for containers that are being imported. The rest of this folder is loaded with the first import. */
import { type RunningWorker, startWorker } from '#common';
import type { Container } from '../containers/container-service.ts';
import type { ObjectContext } from '../context.ts';
import { allPlaces } from '../duties.ts';
import type { LendBlobs, ObjectRef, ObjectService } from '../object-service.ts';
import { type ImportHost, importDuty, isImporting, sourceFailure } from './import-service.ts';
import type { ImportingService } from './importing-service.ts';
import type { Imports } from './imports.ts';

interface ImportOptions {
  readonly loadHost: (() => Promise<ImportHost>) | undefined;
  /** One worker of a process looks for imports that nobody runs. */
  readonly resumes: boolean;
}

const pollMs = 3_000;

export function withImports(
  context: ObjectContext,
  local: Omit<ObjectService, 'imports'>,
  { loadHost, resumes }: ImportOptions,
): ObjectService {
  let loaded: Promise<Imports> | undefined;
  const imports = async (): Promise<Imports> => {
    if (loadHost === undefined)
      throw sourceFailure('This process has no import sources. Send the request to a member');
    loaded ??= Promise.all([import('./imports.ts'), loadHost()]).then(
      ([{ Imports }, host]) => new Imports({ context, host }, local),
    );
    return await loaded;
  };
  const route =
    <A, Rest extends unknown[], R>(
      applies: (first: NoInfer<A>) => boolean,
      usual: (first: A, ...rest: Rest) => Promise<R>,
      pick: (service: ImportingService) => NoInfer<(first: A, ...rest: Rest) => Promise<R>>,
    ) =>
    (first: A, ...rest: Rest): Promise<R> =>
      applies(first)
        ? imports().then(({ service }) => pick(service)(first, ...rest))
        : usual(first, ...rest);
  const isIn = ({ container }: { readonly container: Container }) => isImporting(container);
  const isFrom = ({ sources }: LendBlobs) => sources.some(isIn);
  const isInto = ({ target }: { readonly target: ObjectRef }) => isIn(target);
  const { objects, containers, uploads } = local;

  let hasLooked = false;
  const step = async () => {
    // A sole coordinator knows of every import that starts later.
    if (!hasLooked || loaded !== undefined || !context.sole.isActive)
      for await (const place of allPlaces(local.duties, importDuty))
        (await imports()).resume(place);
    hasLooked = true;
    return 'idle' as const;
  };
  const worker: RunningWorker | undefined =
    loadHost !== undefined && resumes
      ? startWorker(
          { name: 'container import', step },
          { ...context, restRatio: 0, idleMs: pollMs },
        )
      : undefined;

  return {
    ...local,
    imports,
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
    close: async () => {
      await worker?.stop();
      await (await loaded)?.close();
      await local.close();
    },
  };
}
