/** `pileus bucket access --request`: searches the refusal logs of this machine and the others. */
import { Failure } from '#common';
import type { Handlers } from '#core/control/calls/call-table';
import type { DataFolder } from '#membership/folder/data-folder';
import { findRefusal, type LoggedRefusal, refusalLog } from '#proxy';

export interface RefusalPeer {
  find(requestId: string): Promise<LoggedRefusal | undefined>;
}

export interface PeerAnswer {
  readonly machine: string;
  readonly refusal: LoggedRefusal | undefined | 'unreachable';
}

export class RefusalSearch {
  readonly local: RefusalPeer;
  /** Set while this machine is a member of a cluster. */
  askPeers: ((requestId: string) => Promise<readonly PeerAnswer[]>) | undefined;

  constructor(folder: DataFolder) {
    const path = folder.path('log', refusalLog.name);
    this.local = { find: (requestId) => findRefusal(folder.disk, { path, requestId }) };
  }

  calls(): Handlers<'refusal-show'> {
    return { 'refusal-show': ({ id }) => this.search(id) };
  }

  private async search(id: string) {
    const own = await this.local.find(id);
    if (own !== undefined) return own;
    const silent: string[] = [];
    for (const { machine, refusal } of (await this.askPeers?.(id)) ?? []) {
      if (refusal === 'unreachable') silent.push(machine);
      else if (refusal !== undefined) return { ...refusal, machine };
    }
    const others =
      silent.length === 0
        ? ''
        : `. No answer came from ${silent.join(', ')}: run \`pileus logs refusals --grep ID\` there`;
    const message = `No refusal of request ${id} is logged. The request was not refused, or later refusals have replaced it${others}`;
    throw new Failure('missing', 'refusal-missing', message);
  }
}
