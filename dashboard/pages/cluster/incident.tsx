/** The current incident: its cause, the risk and the remedy. */

import type { ComponentChildren } from 'preact';
import { type Health, health } from '../../api/cloud.ts';
import { lineText } from '../../components/command.tsx';
import { Icon } from '../../components/icon.tsx';
import { DetailList } from '../../components/layout.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { integer, moment } from '../../i18n/index.ts';
import { p } from '../../i18n/overview.ts';
import { Consequences } from './loss.tsx';
import { StatusText } from './status-text.tsx';

export function Incident() {
  const cloud = health.items.value?.[0];
  const problem = health.problem.value;
  if (cloud === undefined) return <LoadProblem of={health} />;
  if (problem !== undefined)
    return <NoAnswer last={cloud} cause={problem.status === 0 ? undefined : problem.message} />;
  if (cloud.problems.length === 0) return null;
  const down = cloud.machines.filter(({ state }) => state === 'down').map(({ name }) => name);
  const parts = cloud.problems.map((text) =>
    text.split(/\. (?:Remedy: |(?=If no member takes over))/),
  );
  const remedies = [...new Set(parts.flatMap((one) => one.slice(1)))];
  const risks = risksOf(cloud);
  const lost = cloud.verification.findings;
  return (
    <section
      class={
        down.length > 0 || !(cloud.healthy || cloud.degraded)
          ? 'incident problem'
          : 'incident notice'
      }
    >
      <div role="alert">
        <h2>
          <Icon name="bad" />
          {down.length > 0 ? p.cluster.machinesDown(down) : p.cluster.problemCount(parts.length)}
        </h2>
      </div>
      <DetailList
        of={{
          [p.cluster.problems]: <Sentences of={parts.map(([text = '']) => text)} />,
          [p.cluster.atRisk]: risks.length > 0 && (
            <ul class="bullets">
              {risks.map((text) => (
                <li key={text}>{text}</li>
              ))}
            </ul>
          ),
          [p.cloud.lostData]: lost.length > 0 && (
            <ul class="bullets">
              {lost.map(({ what, remedy }) => (
                <li key={what}>
                  <bdi>{what}</bdi>: <StatusText of={remedy} />
                </li>
              ))}
            </ul>
          ),
          [p.cluster.whatToDo]: remedies.length > 0 && <Sentences of={remedies} />,
        }}
      />
    </section>
  );
}

/** Keeps the last figures while the status is late, and marks them as stale. */
interface FiguresProps {
  readonly children: ComponentChildren;
  readonly hasNote?: boolean;
}

export function Figures({ children, hasNote = true }: FiguresProps) {
  const last = health.problem.value && health.items.value?.[0];
  return (
    <div class={last ? 'figures stale' : 'figures'}>
      {last && hasNote && (
        <p class="stale-note">
          <Icon name="history" />
          {p.cluster.staleFigures(moment(last.receivedAt))}
        </p>
      )}
      {children}
    </div>
  );
}

export const Sentences = ({ of }: { readonly of: readonly string[] }) => (
  <ul class="bullets">
    {of.map((text) => (
      <li key={text}>
        <StatusText of={text} />
      </li>
    ))}
  </ul>
);

function risksOf({ redundancy, machines, copies, isWithoutController }: Health): string[] {
  const { degraded, unavailable, partitions } = redundancy;
  const percent = (count: number) => integer(Math.ceil((100 * count) / partitions));
  const needed = machines.filter(
    ({ state, ifLost }) =>
      state !== 'down' &&
      ifLost.consequences.some(
        ({ subject, severity }) => subject === 'storage' && severity !== 'degraded',
      ),
  );
  return [
    unavailable > 0 && p.cluster.unavailable(percent(unavailable)),
    degraded > unavailable && p.cluster.lacksReplica(percent(degraded - unavailable)),
    copies.fragments.lacking > 0 && p.cluster.lacksFragments(integer(copies.fragments.lacking)),
    degraded > 0 &&
      machines.length > 1 &&
      needed.length > 0 &&
      p.cluster.nextFailure(needed.map(({ name }) => name)),
    isWithoutController && p.cluster.noController,
  ].filter((text) => text !== false);
}

/** The machine that serves this page may have failed, so this uses its last response. */
function NoAnswer({ last, cause }: { readonly last: Health; readonly cause: string | undefined }) {
  const own = last.machines.find(({ dashboard }) => dashboard === `${location.origin}/`);
  const others = last.machines.filter((one) => one !== own && one.dashboard !== undefined);
  const silent = cause === undefined ? own : undefined;
  return (
    <section class="incident problem">
      <div role="alert">
        <h2>
          <Icon name="bad" />
          {silent ? p.cluster.noAnswerFrom(silent.name) : p.cluster.noStatus}
        </h2>
      </div>
      <p>{p.cluster.staleSince(moment(last.receivedAt))}</p>
      <DetailList
        of={{
          [p.cluster.problems]: cause && <StatusText of={cause} />,
          [p.cluster.atRisk]: silent && <Consequences of={silent.ifLost} />,
          [p.cluster.whatToDo]: (
            <>
              {p.cluster.checkStatus} <code>{lineText(['pileus', 'status'])}</code>
            </>
          ),
          [p.cluster.otherMembers]: others.length > 0 && (
            <span class="actions">
              {others.map(({ name, dashboard }) => (
                <a key={name} class="button" href={`${dashboard}`}>
                  {name}
                </a>
              ))}
            </span>
          ),
        }}
      />
    </section>
  );
}
