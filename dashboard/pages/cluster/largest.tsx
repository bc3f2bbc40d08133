/** The largest buckets and volumes of all projects. */
import { type Consumer, largestBuckets, largestVolumes } from '../../api/cluster/overview.ts';
import { sessionIdOf } from '../../api/session.ts';
import { Page, Section } from '../../components/layout.tsx';
import { displayName, ResourceName } from '../../components/name.tsx';
import { numberColumn, Table, textColumn } from '../../components/table.tsx';
import { size, w } from '../../i18n/index.ts';
import { p } from '../../i18n/overview.ts';
import { useLoaded } from '../../live/use-loaded.ts';
import { usePolling } from '../../live/use-polled.ts';
import { bucketHref } from '../../routes.ts';
import { useProjectNames } from '../admin/project-names.ts';

const listedMax = 1_000;
const refreshMs = 30_000;

export const LargestPage = () => (
  <Page title={p.cluster.largestTitle} parents={[[w.nav.home, '/']]}>
    <Largest limit={listedMax} />
  </Page>
);

export const Largest = ({ limit }: { readonly limit: number }) => (
  <div class="columns">
    <Ranking kind="bucket" limit={limit} />
    <Ranking kind="volume" limit={limit} />
  </div>
);

function Ranking({ kind, limit }: { readonly kind: 'bucket' | 'volume'; readonly limit: number }) {
  const isBucket = kind === 'bucket';
  const [found, source] = useLoaded(
    kind,
    () => (isBucket ? largestBuckets : largestVolumes)(limit),
    refreshMs,
  );
  usePolling(source, refreshMs);
  const projectName = useProjectNames();
  // The pages of another project's resources need a session in that project.
  const linkOf = ({ id, name, project_id }: Consumer) =>
    project_id === sessionIdOf('project') && {
      href: isBucket ? bucketHref(name) : `/volumes/${id}`,
    };
  return (
    <Section
      title={p.cluster.largest[kind]}
      actions={
        limit < listedMax &&
        found?.rows.length === limit && <a href="/overview/largest">{p.cluster.showMore}</a>
      }
    >
      {found?.isComplete === false && <p class="notice">{p.cluster.incomplete}</p>}
      <Table<Consumer>
        rows={found?.rows}
        source={source}
        empty={[kind, p.cluster.noneYet[kind]]}
        columns={[
          {
            title: w.name,
            sort: displayName,
            cell: (row) => <ResourceName icon={kind} of={displayName(row)} {...linkOf(row)} />,
          },
          textColumn(w.project, (row) => projectName(row.project_id)),
          isBucket && numberColumn(w.objects, (row) => row.objects),
          numberColumn(isBucket ? w.size : p.cluster.provisioned, (row) => row.bytes, size),
        ]}
      />
    </Section>
  );
}
