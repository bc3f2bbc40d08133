/** The live load on S3 and Swift by project, bucket and key. */

import {
  currentTop,
  switchKey,
  type TopGroup,
  type TopRow,
  topGroups,
} from '../../api/cluster/top.ts';
import { type Project, projects } from '../../api/identity.ts';
import type { ActionList } from '../../components/actions.tsx';
import { Button } from '../../components/button.tsx';
import { Commands, lineText } from '../../components/command.tsx';
import { showDialog } from '../../components/dialog.tsx';
import { Field, useFields } from '../../components/fields.tsx';
import { FormDialog } from '../../components/form.tsx';
import { Page, Tabs } from '../../components/layout.tsx';
import { numberColumn, Table, textColumn } from '../../components/table.tsx';
import { latency, rate, size, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { useLoaded } from '../../live/use-loaded.ts';
import { usePolling } from '../../live/use-polled.ts';
import { queryParam, withQuery } from '../../routes.ts';
import { showQuotaForm } from '../admin/quota-form.tsx';

type Row = TopRow & { readonly id: string };

const refreshMs = 2_000;
const words = p.cluster.top;
const milliseconds = (ms: number) => latency(ms / 1_000);
const bytes = (count: number) => size(Math.round(count));

export function TopPage() {
  const group = topGroups.find((name) => name === queryParam('by')) ?? 'project';
  const [top, source] = useLoaded('top', currentTop, refreshMs);
  usePolling(source, refreshMs);
  const all = useCollection(projects);
  const switches = (['suspend', 'resume'] as const).map((verb) => (
    <Button key={verb} do={() => showDialog(<KeySwitch verb={verb} accessKey="" />)}>
      {words.switches[verb]}
    </Button>
  ));
  return (
    <Page title={w.nav.requests} actions={switches}>
      <Tabs labels={words.by} current={group} hrefOf={(by) => withQuery({ by })} />
      {top?.silent.map(({ machine }) => (
        <p key={machine} class="notice">
          {words.silent(machine)}
        </p>
      ))}
      <Table<Row>
        key={group}
        rows={top?.[group].map((row, at) => ({
          ...row,
          id: (group === 'key' && row.name) || `#${at}`,
        }))}
        source={source}
        empty={['usage', words.none]}
        columns={columnsOf(group)}
        actions={({ name, project }) => [
          ...limitActions(
            all?.find((one) => [one.name, one.id].includes(group === 'project' ? name : project)),
            group === 'bucket' ? name : '',
          ),
          group === 'key' &&
            /^(?!sha256:)./.test(name) && {
              label: p.access.suspend,
              isInline: true,
              run: () => showDialog(<KeySwitch verb="suspend" accessKey={name} />),
            },
        ]}
      />
      <small>
        {top?.is_sampled && words.sampled} {words.about}{' '}
        <code>{lineText(['pileus', 'requests'])}</code>
      </small>
    </Page>
  );
}

const limitActions = (project: Project | undefined, bucket: string): ActionList => [
  project !== undefined && {
    label: p.identity.rates.title,
    icon: 'usage',
    isInline: true,
    run: () => showQuotaForm(project, bucket),
  },
];

const columnsOf = (group: TopGroup) => [
  textColumn<Row>(
    { project: w.project, bucket: words.bucket, key: p.access.keyId }[group],
    (row) => row.name || words.without[group],
  ),
  group === 'key' && textColumn<Row>(words.user, (row) => row.user),
  group !== 'project' && textColumn<Row>(w.project, (row) => row.project),
  numberColumn<Row>(words.requests, (row) => row.requests_per_second, rate),
  numberColumn<Row>(words.received, (row) => row.received_bytes_per_second, bytes),
  numberColumn<Row>(words.sent, (row) => row.sent_bytes_per_second, bytes),
  numberColumn<Row>('4xx/s', (row) => row.client_errors_per_second, rate),
  numberColumn<Row>('5xx/s', (row) => row.server_errors_per_second, rate),
  numberColumn<Row>(words.latency, (row) => row.latency_mean_ms, milliseconds),
  numberColumn<Row>(words.queue, (row) => row.queue_mean_ms, milliseconds),
];

function KeySwitch(props: { readonly verb: 'suspend' | 'resume'; readonly accessKey: string }) {
  const { verb } = props;
  const [{ key }, bind] = useFields({ key: props.accessKey });
  const send = () => switchKey(verb, key.trim());
  return (
    <FormDialog
      title={words.switches[verb]}
      button={p.access[verb]}
      success={verb === 'suspend' ? p.access.suspended : p.access.active}
      submit={send}
    >
      <Field label={p.access.keyId} hint={words.effects[verb]} {...bind('key')} focus />
      <Commands lines={[['pileus', 'user', 'key', verb, key.trim()]]} send={send} />
    </FormDialog>
  );
}
