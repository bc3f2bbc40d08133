/** What the loss of a device, a machine, a zone or a region would cause. */
import type { LossForecast } from '../../api/cloud.ts';
import { Dialog, showDialog } from '../../components/dialog.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { State } from '../../components/state.tsx';
import { p } from '../../i18n/overview.ts';
import { useLoaded } from '../../live/use-loaded.ts';
import { StatusText } from './status-text.tsx';

const kinds = { 'data-loss': 'bad', outage: 'working', degraded: 'good' } as const;

export function LossBadge({ of }: { readonly of: LossForecast }) {
  const worst =
    (['data-loss', 'outage'] as const).find((one) =>
      of.consequences.some(({ severity }) => severity === one),
    ) ?? 'degraded';
  return (
    <State
      word={p.cluster.severities[worst]}
      kind={kinds[worst]}
      icon={of.survives ? 'shield' : 'bad'}
    />
  );
}

export const Consequences = ({ of }: { readonly of: LossForecast }) => (
  <ul class="bullets">
    {of.consequences.map(({ text, remedy }) => (
      <li key={text}>
        <StatusText of={text} />
        {remedy && (
          <p class="muted">
            <StatusText of={remedy} />
          </p>
        )}
      </li>
    ))}
  </ul>
);

interface LossProps {
  readonly name: string;
  readonly find: () => Promise<LossForecast>;
}

function LossDialog({ name, find }: LossProps) {
  const [loss, source] = useLoaded(name, find);
  return (
    <Dialog title={p.cluster.ifFails(name)} kind="middle">
      <LoadProblem of={source} />
      {loss && (
        <>
          <p>
            <LossBadge of={loss} />
          </p>
          <Consequences of={loss} />
        </>
      )}
      <small>{p.cluster.storedDataOnly}</small>
    </Dialog>
  );
}

export const showLoss = (name: string, find: LossProps['find']): void =>
  showDialog(<LossDialog name={name} find={find} />);
