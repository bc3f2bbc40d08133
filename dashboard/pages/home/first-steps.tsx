/** A checklist for a new project. */

import { useSignal } from '@preact/signals';
import { s3Keys } from '../../api/access.ts';
import { buckets } from '../../api/buckets/listing.ts';
import { servers } from '../../api/compute.ts';
import { securityGroups } from '../../api/network.ts';
import { currentSession, isStorageOnly, may } from '../../api/session.ts';
import { volumes } from '../../api/volumes/volumes.ts';
import { Button } from '../../components/button.tsx';
import { Card } from '../../components/layout.tsx';
import { ResourceName } from '../../components/name.tsx';
import { w } from '../../i18n/index.ts';
import { useCollection } from '../../live/collection.ts';

interface Step {
  readonly text: string;
  readonly href: string;
  readonly isDone: boolean;
}

export function FirstSteps() {
  const machines = useCollection(servers);
  const rules = useCollection(securityGroups)?.flatMap((group) => group.security_group_rules);
  const disks = useCollection(volumes);
  const allBuckets = useCollection(buckets);
  const keys = useCollection(s3Keys);
  const remembered = `first steps ${currentSession.value?.project?.id}`;
  const isClosed = useSignal(localStorage.getItem(remembered) !== null);
  const all = [machines, rules, disks, allBuckets, keys];
  if (!may('buckets') || isClosed.value || all.includes(undefined)) return null;

  const server = machines?.[0];
  const at = server === undefined ? '/servers?new' : `/servers/${server.id}`;
  const isOpen = rules?.some(
    (rule) => rule.direction === 'ingress' && rule.remote_group_id === null,
  );
  const { steps: texts } = w.home;
  const hasDisk = (disks?.length ?? 0) > 0;
  const withDisk: readonly Step[] = isStorageOnly()
    ? [{ text: texts.volume, href: '/volumes?new', isDone: hasDisk }]
    : [
        { text: texts.server, href: '/servers?new', isDone: server !== undefined },
        { text: texts.port, href: at, isDone: isOpen === true },
        {
          text: texts.disk,
          href: at,
          isDone: disks?.some(({ status }) => status === 'in-use') === true,
        },
      ];
  const steps: readonly Step[] = [
    { text: texts.files, href: '/buckets?new', isDone: (allBuckets?.length ?? 0) > 0 },
    { text: texts.programs, href: '/access', isDone: (keys?.length ?? 0) > 0 },
    ...withDisk,
  ];
  if (steps.every(({ isDone }) => isDone)) return null;
  const close = () => {
    localStorage.setItem(remembered, 'closed');
    isClosed.value = true;
  };
  return (
    <Card
      title={w.home.first}
      actions={
        <Button kind="quiet" do={close}>
          {w.home.hide}
        </Button>
      }
    >
      <ol class="steps">
        {steps.map(({ text, href, isDone }) => (
          <li key={text}>
            <ResourceName of={text} href={href} icon={isDone ? 'good' : 'off'} />
            <span class="visually-hidden">{isDone ? w.home.done : w.home.open}</span>
          </li>
        ))}
      </ol>
    </Card>
  );
}
