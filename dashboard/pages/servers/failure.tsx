/** The cause of a server's failure, and the remedy. */

import type { Server } from '../../api/compute.ts';
import { may } from '../../api/session.ts';
import { inlineName, w } from '../../i18n/index.ts';
import { quoted } from '../../i18n/problem-text.ts';

/** The scheduler's message when no host has enough capacity. */
const noRoom = /^No valid host/;

const isTooLarge = ({ fault }: Server) => noRoom.test(fault?.message ?? '');

export const whyFailed = (server: Server): string =>
  isTooLarge(server)
    ? w.home.noCapacity(inlineName(server.flavor.original_name))
    : server.fault
      ? quoted(server.fault.message)
      : w.home.failed;

/** Links to the form for a new server, prefilled from the failed server. */
export function CreateAgain({ server }: { readonly server: Server }) {
  if (!may('servers')) return null;
  const { name, flavor } = server;
  const size = isTooLarge(server) ? {} : { size: flavor.original_name };
  return (
    <a class="button" href={`/servers?${new URLSearchParams({ new: '', again: name, ...size })}`}>
      {isTooLarge(server) ? w.home.otherSize : w.home.createAgain}
    </a>
  );
}
