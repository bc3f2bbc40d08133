/** What others have changed of a server: its name, its size, and metadata that its template gives it. */
import { at, isMap, type ValueMap } from '../../template/value.ts';
import { driftBetween, givenOf } from '../drift.ts';
import type { Resource } from '../type.ts';
import { serverOf } from './find-server.ts';
import { metadataOf } from './server-request.ts';
import { serverProperties } from './server-schema.ts';

export async function driftOfServer(thing: Resource): Promise<ValueMap> {
  const { flavor, ...shown } = (await serverOf(thing)) ?? {};
  const size = isMap(flavor) ? at(flavor, 'id') : undefined;
  const now = size === undefined ? shown : { ...shown, flavor: size };
  return driftBetween(serverProperties, thing.properties, now, (properties) => ({
    ...givenOf(properties, ['name', 'flavor']),
    metadata: metadataOf(properties),
  }));
}
