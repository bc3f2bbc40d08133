/** What makes a member a possible controller: its leadership, the reconciler and admission. */
import type { Duplex } from 'node:stream';
import { repeatPoll } from '#common';
import { type AdmissionParts, admit } from '../joining/admission.ts';
import type { JoinRequest } from '../joining/join-request.ts';
import type { MemberCore } from '../member-core.ts';
import type { JoiningMember, SharedState } from '../member-interfaces.ts';
import type { ControlPlaneProcess, RingParts } from '../member-parts.ts';
import { openSharedState } from '../shared-state.ts';
import { ControllerClient } from './controller-client.ts';
import { removeMember } from './member-calls.ts';
import { MemberLeadership } from './member-leadership.ts';
import { Reconciler } from './reconciler.ts';
import { acceptRelays, type RelayedSocket } from './relays.ts';

export interface ControllerRoleParts {
  readonly core: MemberCore;
  readonly data: RingParts;
  readonly process: ControlPlaneProcess;
  readonly secrets: AdmissionParts['secrets'];
  /** Connects to a socket of this machine's control plane. */
  connectLocally(name: RelayedSocket): Duplex;
  /** Makes the storage nodes look for the next controller. */
  disconnectNodes(): void;
}

interface AdmissionCalls {
  admit(application: JoinRequest): Promise<string>;
}

export class ControllerRole {
  readonly reconciler: Reconciler;
  readonly leadership: MemberLeadership;
  readonly client: ControllerClient;
  readonly shared: SharedState;
  readonly joinChecks: ((applicant: JoiningMember) => Promise<void>)[] = [];
  private readonly core: MemberCore;

  constructor(parts: ControllerRoleParts) {
    const { core, process } = parts;
    const { joinChecks } = this;
    const reconciler = new Reconciler(core, parts.data);
    const leadership = new MemberLeadership({
      core,
      process,
      startWork: (work) => startControllerWork(parts, reconciler, work),
      cutRelays: acceptRelays(core.mesh, parts.connectLocally),
    });
    this.core = core;
    this.reconciler = reconciler;
    this.leadership = leadership;
    this.client = new ControllerClient(core, process, () => leadership.isWorking);
    this.shared = openSharedState(core, this.client);
    const removeDead: AdmissionParts['removeDead'] = (member) =>
      // The member's data folder is gone, and so are the secrets in it.
      removeMember({ ...parts, reconciler }, member, { mayDrain: false, keepSecrets: true });
    core.mesh.offer<AdmissionCalls>('admission', {
      admit: (application) =>
        reconciler.lock.within(() =>
          admit({ ...parts, joinChecks, removeDead, reconciler }, application),
        ),
    });
  }

  /**
   * Resumes this member's term, if it was the controller. `openRoles` runs once before the term
   * resumes, and not while the member is still joining.
   */
  async start(openRoles: () => Promise<void>, opened: AsyncDisposableStack): Promise<void> {
    const { core, leadership, shared } = this;
    let opening: Promise<void> | undefined;
    const open = () => (opening ??= openRoles().then(() => leadership.open()));
    if (core.entry?.state !== 'joining') await open();
    const resume = async () => {
      if (core.entry?.state === 'active') await open();
      await leadership.resume();
    };
    const shareFiles = async () => {
      if (core.controller !== undefined && core.hasQuorum()) await shared.shareFiles();
    };
    const { clock, log, observers } = core;
    repeatPoll({ clock, log, observers, name: 'leadership', everyMs: 1_000, run: resume }, opened);
    const name = 'distribution of shared files';
    repeatPoll({ clock, log, observers, name, everyMs: 3_000, run: shareFiles }, opened);
  }

  /** Has the controller admit a machine, and returns the cluster record for it. */
  async admit(application: JoinRequest): Promise<string> {
    return (await this.client.of<AdmissionCalls>('admission')).admit(application);
  }
}

function startControllerWork(
  parts: ControllerRoleParts,
  reconciler: Reconciler,
  work: AsyncDisposableStack,
): void {
  parts.data.change.start(work);
  work.defer(parts.disconnectNodes);
  const run = (signal: AbortSignal) => reconciler.step(signal);
  const { clock, log, observers } = parts.core;
  repeatPoll({ clock, log, observers, name: 'forming the ring', everyMs: 500, run }, work);
}
