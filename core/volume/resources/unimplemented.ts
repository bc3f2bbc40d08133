/** Unimplemented parts of Cinder's API. They say so explicitly, because a 404 is ambiguous. */
import Type from 'typebox';
import type { Method, Route } from '#core/api';
import { listingRoutes, parameter, type Request, scoped, type VolumeCaller } from '../caller.ts';
import type { VolumeCore } from '../core.ts';
import { volumeFailure } from '../failures.ts';
import * as fields from '../fields.ts';
import { targetOf, visibleRow } from '../rows.ts';

export const unimplementedVolumePaths: readonly (readonly [
  what: string,
  path: string,
  methods: readonly Method[],
])[] = [
  ['Disabling a host (disable its services)', '/os-hosts/:host', ['PUT']],
  ['Worker cleanup (interrupted operations resume automatically)', '/workers/cleanup', ['POST']],
];

export function absentRoutes(core: VolumeCore): Route<VolumeCaller>[] {
  const refused = unimplementedVolumePaths.flatMap(([what, path, methods]) =>
    methods.flatMap((method) =>
      scoped({
        method,
        path,
        policy: 'any-token',
        handle: () => {
          throw volumeFailure('not-implemented', { what });
        },
      }),
    ),
  );
  return [...refused, ...clusterRoutes(), ...encryptionRoutes(core)];
}

/** All controllers do the same work, so there are no clusters of volume services. */
function clusterRoutes(): Route<VolumeCaller>[] {
  const versions = { from: '3.7' };
  const list = () => ({ body: { clusters: [] } });
  const missing = (id: string) => volumeFailure('not-found', { what: 'Cluster', id });
  return [
    ...listingRoutes('/clusters', { policy: 'clusters:get_all', versions }, () => list),
    ...scoped.get('/clusters/:cluster', {
      policy: 'clusters:get',
      versions,
      handle: (request) => {
        throw missing(parameter(request, 'cluster'));
      },
    }),
    ...scoped.put('/clusters/:cluster', {
      policy: 'clusters:update',
      versions,
      body: Type.Object({ name: fields.requiredName }),
      handle: (request) => {
        if (!['enable', 'disable'].includes(parameter(request, 'cluster')))
          throw volumeFailure('refused', { why: 'Unknown action' });
        throw missing(request.body.name);
      },
    }),
  ];
}

/** A volume's encryption metadata, for the client that attaches it. */
function encryptionRoutes(core: VolumeCore): Route<VolumeCaller>[] {
  const target = targetOf(core.db, 'volume', 'volume_id');
  const encryption = async (request: Request): Promise<Record<string, unknown>> => {
    const volume = await visibleRow(core.db, request, 'volume', parameter(request, 'volume_id'));
    // The gateway encrypts, so the client sees plaintext.
    return { encryption_key_id: volume.encryption_key_id, control_location: 'back-end' };
  };
  const policy = 'volume_extension:volume_encryption_metadata';
  const path = '/volumes/:volume_id/encryption';
  return [
    ...scoped.get(path, {
      policy,
      target,
      handle: async (request) => ({ body: await encryption(request) }),
    }),
    ...scoped.get(`${path}/:key`, {
      policy,
      target,
      handle: async (request) => {
        const key = parameter(request, 'key');
        const view = await encryption(request);
        return { body: { [key]: view[key] ?? null } };
      },
    }),
  ];
}
