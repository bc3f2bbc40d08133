/** 405 responses for methods that a known path does not support. */
import type { Method } from './routes.ts';

interface RoutePath {
  readonly path: string;
  readonly segments: readonly string[];
  readonly methods: ReadonlySet<Method>;
}

export interface MethodRejection {
  readonly path: string;
  readonly methods: Method[];
  readonly allowed: string;
}

const all: readonly Method[] = ['GET', 'POST', 'PUT', 'PATCH', 'DELETE'];

const segmentsOf = (path: string) => path.split('/').slice(1);
const isParameter = (segment: string) => segment.startsWith(':');

/** Literal segments rank before parameters, as in the router. */
const rankOf = ({ segments }: RoutePath): string =>
  segments.map((segment) => (isParameter(segment) ? '1' : '0')).join('');

/** Whether some URL matches both paths. */
const meet = (one: readonly string[], other: readonly string[]): boolean =>
  one.every((segment, at) => {
    const there = other[at] ?? '';
    return segment === there || isParameter(segment) || isParameter(there);
  });

export class UnsupportedMethods {
  private readonly byLength: ReadonlyMap<number, readonly RoutePath[]>;

  constructor(routes: readonly { readonly method: Method; readonly path: string }[]) {
    const known = [...Map.groupBy(routes, ({ path }) => path)].map(([path, ofPath]) => ({
      path,
      segments: segmentsOf(path),
      methods: new Set(ofPath.map(({ method }) => method)),
    }));
    known.sort((a, b) => (rankOf(a) < rankOf(b) ? -1 : 1));
    this.byLength = Map.groupBy(known, ({ segments }) => segments.length);
  }

  /**
   * Unsupported methods that another path would capture, and so need a route that rejects them:
   * `PUT /servers/detail` must not update a server named `detail`.
   */
  mistakable(): MethodRejection[] {
    return [...this.byLength.values()].flatMap((paths) =>
      paths.flatMap((routePath) => {
        const others = paths.filter(
          (other) => other !== routePath && meet(routePath.segments, other.segments),
        );
        const methods = all.filter(
          (method) =>
            !routePath.methods.has(method) && others.some((other) => other.methods.has(method)),
        );
        const allowed = allowedOf(routePath);
        return methods.length === 0 ? [] : [{ path: routePath.path, methods, allowed }];
      }),
    );
  }

  /** The `Allow` header for a request that matched no route; undefined for an unknown path. */
  allowedAt(method: string, path: string): string | undefined {
    const requested = segmentsOf(path);
    // An empty segment matches no parameter.
    if (!all.some((known) => known === method) || requested.includes('')) return undefined;
    const routePath = this.byLength
      .get(requested.length)
      ?.find(({ segments }) =>
        segments.every((segment, at) => isParameter(segment) || segment === requested[at]),
      );
    return routePath === undefined ? undefined : allowedOf(routePath);
  }
}

const allowedOf = ({ methods }: RoutePath): string =>
  [...methods, ...(methods.has('GET') ? ['HEAD'] : [])].join(', ');
