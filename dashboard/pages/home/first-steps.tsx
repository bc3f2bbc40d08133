/** The first five minutes in an empty project: a list that ticks itself off. */
import { useSignal } from '@preact/signals';
import { applicationCredentials } from '../../api/access.ts';
import { containers } from '../../api/buckets/objects.ts';
import { servers } from '../../api/compute.ts';
import { groups } from '../../api/network.ts';
import { isStorageOnly, who } from '../../api/session.ts';
import { volumes } from '../../api/volumes.ts';
import { Button } from '../../components/button.tsx';
import { w } from '../../i18n/index.ts';
import { useCollection } from '../../live/collection.ts';

interface Step {
  readonly text: string;
  readonly href: string;
  readonly isDone: boolean;
}

export function FirstSteps() {
  const machines = useCollection(servers);
  const rules = useCollection(groups)?.flatMap((group) => group.security_group_rules);
  const disks = useCollection(volumes);
  const boxes = useCollection(containers);
  const programs = useCollection(applicationCredentials);
  const remembered = `first steps ${who.value?.project?.id}`;
  const isClosed = useSignal(localStorage.getItem(remembered) !== null);
  const all = [machines, rules, disks, boxes, programs];
  if (isClosed.value || all.includes(undefined)) return null;

  const server = machines?.[0];
  const at = server === undefined ? '/servers?new' : `/servers/${server.id}`;
  const isOpen = rules?.some(
    (rule) => rule.direction === 'ingress' && rule.remote_group_id === null,
  );
  const { steps: texts } = w.home;
  const hasDisk = (disks?.length ?? 0) > 0;
  const withDisk: readonly Step[] = isStorageOnly()
    ? [{ text: w.forms.volume, href: '/volumes?new', isDone: hasDisk }]
    : [
        { text: texts.server, href: '/servers?new', isDone: server !== undefined },
        { text: texts.port, href: at, isDone: isOpen === true },
        { text: texts.disk, href: at, isDone: hasDisk },
      ];
  const steps: readonly Step[] = [
    ...withDisk,
    { text: texts.files, href: '/buckets', isDone: (boxes?.length ?? 0) > 0 },
    { text: texts.programs, href: '/access', isDone: (programs?.length ?? 0) > 0 },
  ];
  if (steps.every(({ isDone }) => isDone)) return null;
  const close = () => {
    localStorage.setItem(remembered, 'closed');
    isClosed.value = true;
  };
  return (
    <section class="card first">
      <h2>{w.home.first}</h2>
      <ol>
        {steps.map((step) => (
          <li key={step.text} class={step.isDone ? 'done' : ''}>
            <span role="img" aria-label={step.isDone ? w.home.done : w.home.open}>
              {step.isDone ? '✓' : '○'}
            </span>{' '}
            <a href={step.href}>{step.text}</a>
          </li>
        ))}
      </ol>
      <Button do={close}>{w.home.hide}</Button>
    </section>
  );
}
