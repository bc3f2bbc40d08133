/** The operator calls behind `pileus region`. */
import { Type } from 'typebox';
import {
  type ArgumentsOf,
  flag,
  type HandlersOf,
  name,
  optional,
  path,
  takes,
} from '#wire/operator/call-table';
import type * as regions from './region-status.ts';

export type RegionHandlers = HandlersOf<typeof regionCallTable>;
export type RegionArguments<Name extends keyof RegionHandlers> = ArgumentsOf<
  typeof regionCallTable,
  Name
>;

const region = {
  name: optional(name),
  addresses: optional(Type.Array(name, { minItems: 1, maxItems: 9 })),
};

export const regionCallTable = {
  'region-invite': takes(region).returns<regions.RegionInvited>(),
  'region-join': takes({ ...region, token: path }).returns<regions.RegionJoined>(),
  'region-status': takes({}).returns<regions.JoinedRegionStatus[]>(),
  'region-wait': takes({ name: optional(name), timeoutS: Type.Number({ minimum: 0 }) }).returns<
    regions.JoinedRegionStatus[]
  >(),
  /** The regions that lack changes of users or keys. The call waits a few seconds for them. */
  'region-behind-list': takes({}).returns<readonly string[]>(),
  'region-verify': takes({
    name: optional(name),
    bucket: optional(path),
    volume: optional(path),
  }).returns<regions.RegionsVerified>(),
  'region-set': takes({
    ...region,
    name,
    bytesPerSecond: optional(Type.Union([Type.Integer({ minimum: 65_536 }), Type.Null()])),
    identityHome: flag,
    force: flag,
  }).returns<regions.JoinedRegionStatus[]>(),
  'region-remove': takes({ name, lost: flag }).returns<regions.RegionRemoved>(),
};
