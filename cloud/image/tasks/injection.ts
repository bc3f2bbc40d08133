/** Properties that the operator injects into every imported image. */
import { Failure } from '#common';
import type { ImageSettings } from '#core/schemas/image/settings';
import type { Request } from '../caller.ts';
import type { ImageCore, Tx } from '../core.ts';
import { writeParts } from '../images/changing.ts';
import type { ImageRecord } from '../images/records.ts';
import { baseNames, isReservedProperty } from '../images/schema.ts';

/** Fails with `invalid` for a name that users may not set. */
export function checkInjection({
  injectProperties,
}: Pick<ImageSettings, 'injectProperties'>): void {
  const [name] =
    injectProperties.find(([one]) => baseNames.has(one) || isReservedProperty(one)) ?? [];
  if (name === undefined) return;
  const message = `image.injectProperties names the reserved property ${name}. Remove it`;
  throw new Failure('invalid', 'bad-injection', message);
}

/** Skips callers with an exempt role. */
export async function inject(
  core: ImageCore,
  tx: Tx,
  request: Request,
  image: ImageRecord,
): Promise<void> {
  const { injectProperties: injected, injectExemptRoles: exempt } = core.settings;
  const { roles } = request.caller?.credentials ?? {};
  const isExempt = Array.isArray(roles) && roles.some((role) => exempt.includes(String(role)));
  if (injected.length === 0 || isExempt) return;
  const properties = new Map([...image.properties, ...injected]);
  await writeParts(tx, image.id, { tags: image.tags, properties });
}
