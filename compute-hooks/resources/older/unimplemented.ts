/** Unimplemented Nova routes, which return 501. `docs/api-coverage.md` lists them. */
import type { Method, Route } from '#core/api';
import { type ComputeCaller, compute } from '../../caller.ts';
import { computeFailure } from '../../failures.ts';

type Absent = readonly [what: string, path: string, methods: readonly Method[]];

export const unimplementedApis: readonly Absent[] = [
  ['Hypervisor-assisted volume snapshots', '/os-assisted-volume-snapshots', ['POST']],
];

export function unimplementedApiRoutes(): Route<ComputeCaller>[] {
  return unimplementedApis.flatMap(([what, path, methods]) =>
    methods.map((method) =>
      compute({
        method,
        path,
        policy: 'any-token',
        handle: () => {
          throw computeFailure('not-implemented', { what });
        },
      }),
    ),
  );
}
