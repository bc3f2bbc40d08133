/** The dependency graph of a stack's resources. */

import { useSignal } from '@preact/signals';
import type { Resource } from '../../api/stacks.ts';
import { drawingWith } from '../../components/drawing.ts';
import { Icon } from '../../components/icon.tsx';
import { p } from '../../i18n/pages.ts';
import { layoutOf } from './layout.ts';
import { ResourceCard } from './resource-card.tsx';
import { stackKindOf, stackStatusLabel } from './stack-state.tsx';

const { leftOf, curve, sizeOf } = drawingWith(48);

const shortOf = (type: string): string => type.split('::').at(-1) ?? type;

export function Graph({ resources }: { readonly resources: readonly Resource[] }) {
  const chosen = useSignal<string | undefined>(undefined);
  const positions = layoutOf(resources);
  const { width, height } = sizeOf(positions);
  const one = resources.find(({ id }) => id === chosen.value);
  if (resources.length === 0) return <p class="empty">{p.stacks.nothing}</p>;
  return (
    <>
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: what scrolls must be reached by keyboard. */}
      <div class="diagram" dir="ltr" tabIndex={0}>
        <div style={{ width: `${width}px`, height: `${height}px` }}>
          <svg width={width} height={height} aria-hidden="true">
            {resources.flatMap(({ id, needs }) =>
              needs.map((need) => (
                <path
                  key={`${need} ${id}`}
                  class={chosen.value === id || chosen.value === need ? 'wire near' : 'wire'}
                  d={curve(positions.get(need), positions.get(id))}
                />
              )),
            )}
          </svg>
          {resources.map(({ id, type, status }) => (
            <button
              key={id}
              type="button"
              class={`node ${stackKindOf(status)}`}
              style={{
                left: `${leftOf(positions.get(id)?.column ?? 0)}px`,
                top: `${positions.get(id)?.y ?? 0}px`,
              }}
              aria-pressed={chosen.value === id}
              title={`${type}: ${stackStatusLabel(status)}`}
              onClick={() => (chosen.value = chosen.value === id ? undefined : id)}
            >
              <small>{shortOf(type)}</small> <bdi>{id}</bdi>
              <Sign status={status} />
            </button>
          ))}
        </div>
      </div>
      {one === undefined ? <small>{p.stacks.choose}</small> : <ResourceCard of={one} />}
    </>
  );
}

const Sign = ({ status }: { readonly status: string }) => (
  <span class={`state ${stackKindOf(status)}`} role="img" aria-label={stackStatusLabel(status)}>
    <Icon name={stackKindOf(status)} />
  </span>
);
