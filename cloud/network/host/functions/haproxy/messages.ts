/** The HAProxy function's messages. The controller renders files, so hosts need no upgrade. */
import Type, { type Static } from 'typebox';
import { Check } from 'typebox/value';

export const ProxySpec = Type.Object({
  /** `proxies.cfg` has the frontends and backends; the others are its certificates. */
  files: Type.Record(Type.String(), Type.String()),
  /** An address that the device `vip` holds besides its own. */
  address: Type.Union([Type.String({ pattern: '^[0-9a-f.:]+$' }), Type.Null()]),
});
export type ProxySpec = Static<typeof ProxySpec>;

const Id = Type.String({ maxLength: 36 });
const Count = Type.Integer({ minimum: 0, maximum: 2 ** 48 });

const ProxyState = Type.Object({
  frontends: Type.Array(Type.Object({ id: Id, open: Count })),
  /** The servers that have a health check, by its result. */
  up: Type.Array(Id),
  down: Type.Array(Id),
});
export type ProxyState = Static<typeof ProxyState>;

/** The event: a frontend's traffic since the previous one. */
const ProxyTraffic = Type.Object({
  id: Id,
  bytes_in: Count,
  bytes_out: Count,
  request_errors: Count,
  total_connections: Count,
});
export type ProxyTraffic = Static<typeof ProxyTraffic>;

export const readProxyState = (state: unknown): ProxyState | undefined =>
  Check(ProxyState, state) ? state : undefined;

export const isProxyTraffic = (event: unknown): event is ProxyTraffic => Check(ProxyTraffic, event);
