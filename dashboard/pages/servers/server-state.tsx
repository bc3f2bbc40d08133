import type { Server } from '../../api/compute.ts';
import { kindOf, State } from '../../components/state.tsx';
import { w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';

export function ServerState({ server }: { readonly server: Server }) {
  const { status } = server;
  const word = p.states[status] ?? status.toLowerCase();
  const kind = kindOf(status);
  if (server['OS-EXT-STS:task_state'] === null)
    return <State word={word} kind={kind ?? 'working'} />;
  return <State word={kind === undefined ? word : `${word}, ${w.busy}`} />;
}
