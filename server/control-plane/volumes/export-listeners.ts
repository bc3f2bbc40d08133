/** Tells the volume service how the gateways listen. */
import { renderAddress } from '#common';
import type { ExportListeners } from '#core/volume';
import { addressOf, isLoopback, isWildcard } from '#membership/ports';
import { trustedCas } from '#membership/tls/certificates';
import type { Settings } from '../../settings.ts';
import type { ControlPlaneParts } from '../control-plane-parts.ts';

export function exportListeners(
  { folder, baseAddress: { host }, member }: ControlPlaneParts,
  { api, gateway }: Settings,
): ExportListeners {
  const reach = (): ExportListeners['reach'] => {
    if (isLoopback(host)) return 'loopback';
    if (api.publicHost !== '' || member?.sharedAddress !== undefined) return 'public';
    if (member !== undefined) return 'member';
    return isWildcard(host) ? 'unnamed' : 'public';
  };
  return {
    reach: reach(),
    ...(member !== undefined &&
      member.sharedAddress === undefined &&
      api.publicHost === '' && {
        gateways: async () =>
          (await member.members()).map((one) => renderAddress(addressOf(one, 'nbd'))),
      }),
    nbdTls: gateway.nbdTls,
    apiTls: api.tls,
    authority: () => trustedCas(folder) ?? '',
  };
}
