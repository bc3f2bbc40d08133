/** Forecasts the effect of losing a device or a zone, and what an erasure code survives. */

import { Failure } from '#common';
import type { Code } from '#quorum';
import type { Membership } from '../membership.ts';
import { type CodeSources, codesInUse } from '../ring/code-width.ts';
import { zoneName } from '../ring/failure-domains.ts';
import type { RingChange } from '../ring/ring-change.ts';
import { type CodeForecast, chooseCode, judgeCode } from './code-choice.ts';
import { deviceStatuses } from './device-status.ts';
import { forecastOf, storageStateOf } from './machine-status.ts';
import type { LossForecast } from './machine-types.ts';
import { disksIn, driveGroupsOf } from './shared-drives.ts';
import { storageConsequences } from './storage-loss.ts';
import { checkAccepted } from './survival.ts';

type LossParts = Parameters<typeof deviceStatuses>[0] &
  CodeSources & { readonly membership: Membership };

export async function forecastLoss(
  parts: LossParts,
  { of, name }: { readonly of: 'device' | 'zone'; readonly name: string },
): Promise<LossForecast> {
  const devices = await deviceStatuses(parts);
  const lost = [...devices].flatMap(([id, one]) =>
    (of === 'device' ? one.name : zoneName(one)) === name ? id : [],
  );
  if (lost.length === 0) {
    const message = `The ring has no ${of} ${name}. Name a device like d1, and a zone like r1z2`;
    throw new Failure('missing', 'no-such-device', message);
  }
  const state = storageStateOf({ membership: parts.membership, devices, codes: codesInUse(parts) });
  // A disk fails with all its devices.
  const drive = driveGroupsOf(devices).find(
    (ids) => of === 'device' && ids.includes(lost[0] ?? -1),
  );
  const isShared = drive !== undefined && drive.length > 1;
  const loss = { of: isShared ? 'disk' : of, devices: new Set(drive ?? lost) } as const;
  return forecastOf(storageConsequences(state, loss));
}

/**
 * Forecasts the best code if no code is given. Without `force`, the code must not lower what is
 * survived.
 */
export async function forecastCode(
  parts: LossParts & { readonly change: Pick<RingChange, 'finalRing'> },
  { code, force }: { readonly code?: Code; readonly force?: boolean },
): Promise<CodeForecast> {
  // A running change was approved without this code, and is not judged again.
  const ring = parts.change.finalRing();
  const { nodes } = parts.membership.map;
  const sites = { nodes, disks: disksIn(await deviceStatuses(parts)) };
  const hardware = { ring, sites };
  const forecast = code === undefined ? chooseCode(hardware) : judgeCode(hardware, code);
  checkAccepted(forecast.lowers, force);
  return forecast;
}
