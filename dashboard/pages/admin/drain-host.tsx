/** Where the servers of a host would go, told before they move. */
import { drainHost, type Move, movesFrom } from '../../api/drain.ts';
import { Name } from '../../components/name.tsx';
import { PlanPreview } from '../../components/plan-preview.tsx';
import { p } from '../../i18n/pages.ts';

interface EmptyProps {
  readonly host: string;
  readonly close: () => void;
}

export const DrainHost = ({ host, close }: EmptyProps) => (
  <PlanPreview
    title={p.cloud.emptyIt(host)}
    find={() => movesFrom(host)}
    show={(moves) => <Moves moves={moves} />}
    begin={() => drainHost(host)}
    close={close}
  />
);

const Moves = ({ moves }: { readonly moves: readonly Move[] }) => (
  <>
    <p>{moves.length === 0 ? p.cloud.noServers : p.cloud.emptyWhy}</p>
    <ul class="rows above">
      {moves.map(({ id, name, to, way, reason }) => (
        <li key={id}>
          <Name of={name} />
          <small>{to === null ? reason : p.cloud.goes(to, way === 'live')}</small>
        </li>
      ))}
    </ul>
  </>
);
