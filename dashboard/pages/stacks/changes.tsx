/** The planned changes of a stack, with the reason for each. */
import type { Change, DataLoss, PropertyChange } from '../../api/templates.ts';
import { textOf } from '../../components/toasts.tsx';
import { p } from '../../i18n/pages.ts';

const signs = { create: '+', update: '~', replace: '±', delete: '−' } as const;
const textMax = 60;

interface ChangesProps {
  readonly of: readonly Change[] | undefined;
  readonly refusal: unknown;
}

export function Changes({ of, refusal }: ChangesProps) {
  if (refusal !== undefined) return <p class="problem">{textOf(refusal)}</p>;
  if (of === undefined) return null;
  if (of.length === 0) return <p class="empty">{p.stacks.noChange}</p>;
  return (
    <section class="card changes">
      <h3>{p.networks.plan}</h3>
      <ul class="plain">
        {of.map(({ effect, resource, type, reason, properties, refusal: why, losses }, place) => (
          <li key={`${resource} ${place}`} class={effect}>
            <span aria-hidden="true">{signs[effect]}</span> {p.stacks.effects[effect]}{' '}
            <bdi>{resource}</bdi> <small>{type}</small>
            {reason !== null && <small class="why">{reason}</small>}
            {why !== null && <strong class="loss">{why}</strong>}
            {losses.map((one, at) => (
              <Loss key={`${one.resource} ${at}`} of={one} />
            ))}
            {(effect === 'update' || effect === 'replace') && (
              <ul class="plain">
                {properties.map((one) => (
                  <Property key={one.property} of={one} />
                ))}
              </ul>
            )}
          </li>
        ))}
      </ul>
    </section>
  );
}

function Loss({ of }: { readonly of: DataLoss }) {
  const { losesData, mayLoseData, restorable, notRestorable } = p.stacks;
  return (
    <strong class="loss">
      {of.certain ? losesData : mayLoseData}: <bdi>{of.resource}</bdi> (
      {of.restorable_seconds > 0 ? restorable : notRestorable})
    </strong>
  );
}

function shown(value: unknown): string {
  const text = JSON.stringify(value) ?? '';
  return text.length > textMax ? `${text.slice(0, textMax)}…` : text;
}

const Property = ({ of }: { readonly of: PropertyChange }) => (
  <li>
    {of.property}: <code>{shown(of.before)}</code> →{' '}
    {of.after === undefined ? <i>{p.stacks.knownLater}</i> : <code>{shown(of.after)}</code>}{' '}
    {of.replaces && <small>{p.stacks.needsNew}</small>}
  </li>
);
