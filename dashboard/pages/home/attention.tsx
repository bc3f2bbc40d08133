/** Failures, alarms and pending decisions, each with a remedy. */

import type { ComponentChildren } from 'preact';
import { deleteServer, type Server, servers } from '../../api/compute.ts';
import { deleteImage, images } from '../../api/images.ts';
import type { Ability } from '../../api/session.ts';
import { currentSession } from '../../api/session.ts';
import { alarms, isFiring } from '../../api/usage/alarms.ts';
import { budgets, shareOf } from '../../api/usage/budgets.ts';
import { volumes } from '../../api/volumes/volumes.ts';
import { Button } from '../../components/button.tsx';
import { Card } from '../../components/layout.tsx';
import { Name } from '../../components/name.tsx';
import { formatDateTime, money, w } from '../../i18n/index.ts';
import { type Named, useCollection } from '../../live/collection.ts';
import { deleteLater, isDeleting } from '../../live/pending-deletes.ts';
import { CreateAgain, whyFailed } from '../servers/failure.tsx';

/** One cause can produce many failures, which must not fill the page. */
const shownMax = 5;
/** The fraction of a budget. */
const nearlySpent = 0.8;

export function Attention() {
  const present = <T extends { id: string }>(all: readonly T[] | undefined) =>
    (all ?? []).filter(({ id }) => !isDeleting(id));
  const machines = present(useCollection(servers));
  const failed = machines.filter(({ status }) => status === 'ERROR');
  const undecided = machines.filter(({ status }) => status === 'VERIFY_RESIZE');
  const disks = present(useCollection(volumes)).filter(({ status }) => status.startsWith('error'));
  const broken = present(useCollection(images)).filter(
    ({ status, owner }) => status === 'killed' && owner === currentSession.value?.project?.id,
  );
  const spent = (useCollection(budgets) ?? []).filter((one) => shareOf(one) >= nearlySpent);
  const firing = (useCollection(alarms) ?? []).filter(isFiring);
  const needs = [
    ...firing.map(({ id, name, state_timestamp }) => (
      <Need
        key={id}
        name={name}
        href="/alarms"
        why={w.home.inAlarm(formatDateTime(state_timestamp))}
      />
    )),
    ...failed.map((server) => <FailedServer key={server.id} server={server} />),
    ...undecided.map(({ id, name }) => (
      <Need key={id} name={name} href={`/servers/${id}`} why={w.confirmWhy} />
    )),
    ...disks.map((disk) => (
      <Need key={disk.id} name={disk.name || disk.id} href="/volumes" why={w.home.diskFailed}>
        <Button
          kind="danger"
          needs="volumes"
          do={async () => (await import('../volumes/delete.tsx')).askToDelete(disk)}
        >
          {w.delete}
        </Button>
      </Need>
    )),
    ...broken.map((image) => (
      <Need key={image.id} name={image.name} href="/images" why={w.home.imageFailed}>
        <Delete resource={image} by={deleteImage} needs="images" />
      </Need>
    )),
    ...spent.map(({ id, name, spent: sum, amount, currency }) => {
      const text = (value: string) => money(Number(value), currency);
      return (
        <Need key={id} name={name} href="/costs" why={w.home.budget(text(sum), text(amount))} />
      );
    }),
  ];
  if (needs.length === 0) return null;
  return (
    <Card title={w.home.needs}>
      {needs.slice(0, shownMax)}
      {needs.length > shownMax && <p class="muted">{w.home.more(needs.length - shownMax)}</p>}
    </Card>
  );
}

interface NeedProps {
  readonly name: string;
  readonly href: string;
  readonly why: string;
  readonly children?: ComponentChildren;
}

const Need = ({ name, href, why, children }: NeedProps) => (
  <div class="problem title">
    <p>
      <a href={href}>
        <Name of={name} />
      </a>{' '}
      {why}
    </p>
    <div class="actions">{children}</div>
  </div>
);

const FailedServer = ({ server }: { readonly server: Server }) => (
  <Need name={server.name} href={`/servers/${server.id}`} why={whyFailed(server)}>
    <CreateAgain server={server} />
    <Delete resource={server} by={deleteServer} needs="servers" />
  </Need>
);

interface DeleteProps {
  readonly resource: Named;
  readonly needs: Ability;
  readonly by: (id: string, isClosing: boolean) => Promise<void>;
}

const Delete = ({ resource, by, needs }: DeleteProps) => (
  <Button
    kind="danger"
    needs={needs}
    do={() =>
      deleteLater({ ...resource, isReused: true }, (isClosing) => by(resource.id, isClosing))
    }
  >
    {w.delete}
  </Button>
);
