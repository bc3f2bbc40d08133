/** The form of the operator's calls that are made through the public APIs. */
import type { CallArguments, CallName, CallResult } from '#core/control/calls/call-table';
import type { CallOptions } from '#server/operator/client';
import type { RemoteVolumes } from './remote-volumes.ts';

export type RemoteCalls = {
  readonly [Name in CallName]?: {
    /** The arguments that the API has an equivalent for. Any other argument is refused. */
    readonly takes: readonly (keyof CallArguments<Name>)[];
    run(
      cloud: RemoteVolumes,
      args: CallArguments<Name>,
      options: CallOptions,
    ): Promise<CallResult<Name>>;
  };
};
