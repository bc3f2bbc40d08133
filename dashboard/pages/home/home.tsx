/** The home page: the cluster's state for operators, and the project's for everybody. */

import { type ComponentChildren, type ComponentType, Fragment } from 'preact';
import { buckets } from '../../api/buckets/listing.ts';
import { type QuotaResource, quotaEntries } from '../../api/limits.ts';
import { latestOperations } from '../../api/operations.ts';
import { isStorageOnly, may } from '../../api/session.ts';
import { alarms, isFiring } from '../../api/usage/alarms.ts';
import type { IconName } from '../../components/icon.tsx';
import { Icon } from '../../components/icon.tsx';
import { Card, DetailList, Empty, Meter, Page, Section, Tile } from '../../components/layout.tsx';
import { OperationName, OperationState } from '../../components/operation.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { formatDateTime, size, w } from '../../i18n/index.ts';
import { useCollection } from '../../live/collection.ts';
import { Attention } from './attention.tsx';
import { FirstSteps } from './first-steps.tsx';

export interface QuickForm {
  readonly label: string;
  readonly icon: IconName;
  readonly href: string;
}

interface HomeProps {
  readonly forms: readonly QuickForm[];
  /** Shows its children between the cluster's capacity and its graphs. */
  readonly Cluster: ComponentType<{ readonly children: ComponentChildren }> | undefined;
}

export function Home({ forms, Cluster = Fragment }: HomeProps) {
  return (
    <Page
      title={w.home.title}
      actions={
        may('buckets') && (
          <a class="button main" href="/buckets?new">
            <Icon name="add" />
            {w.forms.bucket}
          </a>
        )
      }
    >
      <Cluster>
        <Attention />
        <Section title={w.home.project}>
          <Totals />
        </Section>
        <FirstSteps />
        <Card title={w.home.quick}>
          <Shortcuts forms={forms} />
        </Card>
      </Cluster>
      <div class="columns">
        <RecentActivity />
        <QuotaUsage />
      </div>
    </Page>
  );
}

/** The addresses of the forms, by what a user has come to do. */
const purposes = {
  store: ['/volumes?new', '/secrets?new'],
  run: ['/servers?new', '/networks?new', '/stacks?new', '/flavors?new'],
  grant: ['/access/iam?new', '/users?new', '/projects?new', '/access/applications?new'],
  grow: ['/machines?device', '/machines?new'],
} as const;

function Shortcuts({ forms }: Pick<HomeProps, 'forms'>) {
  const rows = (['store', 'run', 'grant', 'grow'] as const).map((purpose) => {
    const own = purposes[purpose].flatMap((href) => forms.find((one) => one.href === href) ?? []);
    const links = own.map(({ label, href }) => (
      <a key={href} href={href}>
        {label}
      </a>
    ));
    return [w.home[purpose], links.length > 0 && <span class="shortcuts">{links}</span>];
  });
  return <DetailList of={Object.fromEntries(rows)} />;
}

function Totals() {
  const all = useCollection(buckets);
  const quotas = useCollection(quotaEntries);
  const firing = useCollection(alarms)?.filter(isFiring);
  const used = (resource: QuotaResource) => quotas?.find(({ id }) => id === resource)?.used;
  return (
    <div class="tiles">
      <Tile
        label={w.home.uses.files}
        icon="bucket"
        href="/buckets"
        value={all && size(all.reduce((sum, { bytes }) => sum + bytes, 0))}
      />
      <Tile
        label={w.objects}
        icon="file"
        href="/buckets"
        value={all?.reduce((sum, { count }) => sum + count, 0)}
      />
      <Tile label={w.nav.volumes} icon="volume" href="/volumes" value={used('volumes')} />
      {!isStorageOnly() && (
        <>
          <Tile label={w.nav.servers} icon="server" href="/servers" value={used('servers')} />
          <Tile label={w.home.firing} icon="alarm" href="/alarms" value={firing?.length} />
        </>
      )}
    </div>
  );
}

function RecentActivity() {
  const all = useCollection(latestOperations);
  return (
    <Card title={w.home.now}>
      <LoadProblem of={latestOperations} />
      {all?.length === 0 && <Empty icon="activity" text={w.activity.empty} />}
      <ul class="rows">
        {all?.map((operation) => (
          <li key={operation.id}>
            <span>
              <OperationName of={operation} />
              <br />
              <small>{formatDateTime(operation.created_at)}</small>
            </span>
            <OperationState of={operation} />
          </li>
        ))}
      </ul>
    </Card>
  );
}

const formats: Partial<Record<QuotaResource, (value: number) => string>> = {
  memory: (mib) => size(mib * 1024 ** 2),
  disk: (gibs) => size(gibs * 1024 ** 3),
  files: size,
};

const QuotaUsage = () => (
  <Card title={w.home.use}>
    <LoadProblem of={quotaEntries} />
    {useCollection(quotaEntries)?.map(({ id, used, max }) => (
      <Meter key={id} label={w.home.uses[id]} used={used} max={max} format={formats[id]} />
    ))}
  </Card>
);
