/** What a member needs of the process that it runs in. `server/member/` supplies these. */

import type { Census, ObjectService } from '#objects';
import type { Replicator } from '#replicator';
import type { SettingsProposal, SettingsVerdict } from '../call-types.ts';
import type { DeviceIds } from '../device-ids.ts';
import type { DataFolder } from '../folder/data-folder.ts';
import type { RingChange } from '../ring/ring-change.ts';

/** `opened`: its services take calls. `listening`: its API takes requests too. */
export type Stage = 'opened' | 'listening';

/** This machine's control plane, which runs only while the member is the controller. */
export interface ControlPlaneProcess {
  /** The number of failed starts since the control plane last listened. */
  readonly failedStarts: number;
  start(): void;
  stop(how: 'orderly' | 'kill'): Promise<void>;
  /** Undefined until the control plane has reached `stage`, and while it does not respond. */
  find(stage: Stage): object | undefined;
}

/** What the controller needs to make the ring follow the members. */
export interface RingParts {
  readonly change: RingChange;
  readonly deviceIds: Pick<DeviceIds, 'allocate'>;
  readonly replicator: Pick<Replicator, 'status' | 'measure' | 'learnCodes'>;
  readonly objects: Pick<ObjectService, 'codingPolicies'>;
  readonly census?: Pick<Census, 'latest' | 'listCodes'>;
}

/** Throws if the settings files in the folder are invalid. */
export type CheckSettings = (folder: DataFolder) => unknown;

/** The running program, which a rolling upgrade replaces. */
export interface Program {
  /** Throws if the program would not start with the proposed settings. */
  checkSettings(proposal: SettingsProposal): Promise<SettingsVerdict>;
  /** The `pileus` script that started the program, and an ID that lasts until the next relaunch. */
  findLaunch(): { readonly launcher: string; readonly id: string } | undefined;
  /** Shuts down cleanly, and starts the program that is installed now. */
  relaunch(): void;
}
