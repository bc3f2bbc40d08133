/** Detects drift in a server's name, flavor and managed metadata. */
import { at, isMap } from '../../template/value.ts';
import type { ValueMap } from '../../template/value-types.ts';
import { driftBetween, pickProperties } from '../drift.ts';
import type { Resource } from '../type.ts';
import { serverOf } from './find-server.ts';
import { metadataOf } from './server-request.ts';
import { serverProperties } from './server-schema.ts';

export async function driftOfServer(resource: Resource): Promise<ValueMap> {
  const { flavor, ...shown } = (await serverOf(resource)) ?? {};
  const size = isMap(flavor) ? at(flavor, 'id') : undefined;
  const now = size === undefined ? shown : { ...shown, flavor: size };
  return driftBetween(serverProperties, resource.properties, now, (properties) => ({
    ...pickProperties(properties, ['name', 'flavor']),
    metadata: metadataOf(properties),
  }));
}
