/** Properties that the operator injects into every imported image. */
import { Failure } from '#common';
import type { Request } from '../caller.ts';
import type { ImageCore, Tx } from '../core.ts';
import { writeParts } from '../images/changing.ts';
import type { ImageRecord } from '../images/records.ts';
import { baseNames, isReservedProperty } from '../images/schema.ts';
import type { ImageSettings } from '../settings.ts';

const splitList = (text: string) =>
  text
    .split(',')
    .map((item) => item.trim())
    .filter((item) => item !== '');

/** Parses `name=value,name=value`. Fails with `invalid` for a name that users may not set. */
export function injectedProperties({
  injectProperties,
}: Pick<ImageSettings, 'injectProperties'>): ReadonlyMap<string, string> {
  const properties = new Map<string, string>();
  for (const pair of splitList(injectProperties)) {
    const cut = pair.indexOf('=');
    const name = pair.slice(0, Math.max(cut, 0)).trim();
    if (name === '' || name.length > 255 || baseNames.has(name) || isReservedProperty(name))
      throw new Failure(
        'invalid',
        'bad-injection',
        `image.injectProperties has the invalid entry "${pair}". Use name=value, with a property that is not reserved`,
      );
    properties.set(name, pair.slice(cut + 1).trim());
  }
  return properties;
}

/** Skips callers with an exempt role. */
export async function inject(
  core: ImageCore,
  tx: Tx,
  request: Request,
  image: ImageRecord,
): Promise<void> {
  const injected = injectedProperties(core.settings);
  const { roles } = request.caller?.credentials ?? {};
  const exempt = splitList(core.settings.injectExemptRoles);
  const isExempt = Array.isArray(roles) && roles.some((role) => exempt.includes(String(role)));
  if (injected.size === 0 || isExempt) return;
  const properties = new Map([...image.properties, ...injected]);
  await writeParts(tx, image.id, { tags: image.tags, properties });
}
