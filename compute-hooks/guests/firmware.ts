/**
 * Whether a server boots by BIOS or by UEFI. Its host keeps the UEFI variables, and the database
 * gets a copy whenever the guest leaves the host, from which the next host starts.
 */
import { gunzipSync, gzipSync } from 'node:zlib';
import { findRow } from '#core/state';
import type { ComputeCore } from '../core.ts';
import type { GuestSpec } from '../drivers/driver.ts';
import { refused } from '../failures.ts';
import type { Firmware, ServerRow } from '../tables.ts';

/** Reads the properties of an image, or those that a volume has from its image. */
export function firmwareOf(properties: Readonly<Record<string, unknown>>): Firmware {
  const type = String(properties.hw_firmware_type ?? '').trim();
  if (/^uefi$/i.test(type)) return 'uefi';
  if (/^(bios)?$/i.test(type)) return null;
  throw refused(
    `The image property hw_firmware_type is ${JSON.stringify(type.slice(0, 64))}. Set it to bios or uefi.`,
  );
}

export async function uefiOf(
  core: ComputeCore,
  server: ServerRow,
): Promise<Pick<GuestSpec, 'uefi'>> {
  if (server.mode === 'rescued')
    return server.rescue_firmware === null ? {} : { uefi: { isRescue: true } };
  if (server.firmware === null) return {};
  const row = await findRow(core.db, 'compute_uefi', { server_id: server.id });
  const variables = row && gunzipSync(Buffer.from(row.variables, 'base64'));
  return { uefi: { isRescue: false, ...(variables && { variables }) } };
}

export async function saveUefiVariables(core: ComputeCore, server: ServerRow): Promise<void> {
  if (server.firmware === null) return;
  const bytes = await core.host(server.host).hypervisor.uefiVariables(server.id);
  if (bytes === undefined) return;
  const variables = gzipSync(bytes).toString('base64');
  await core.db
    .insertInto('compute_uefi')
    .values({ server_id: server.id, variables })
    .onConflict((conflict) => conflict.column('server_id').doUpdateSet({ variables }))
    .execute();
}
