/** The buckets and volumes that have copies in fewer regions than they asked for. */
import {
  type JoinedRegion,
  listUnderReplicated,
  type ProtectedKind,
  type UnderReplicated,
} from '../../api/cluster/regions.ts';
import { Section } from '../../components/layout.tsx';
import { ResourceName } from '../../components/name.tsx';
import { State } from '../../components/state.tsx';
import { Table, textColumn } from '../../components/table.tsx';
import { w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { usePaged } from '../../live/use-loaded.ts';
import { usePolling } from '../../live/use-polled.ts';
import { useProjectNames } from '../admin/project-names.ts';

export function TooFewCopies({ regions }: { readonly regions: readonly JoinedRegion[] }) {
  const counts = regions.find(({ state }) => state === 'local')?.under_replicated;
  return (
    <>
      {(counts?.buckets ?? 0) > 0 && <OfKind kind="bucket" />}
      {(counts?.volumes ?? 0) > 0 && <OfKind kind="volume" />}
    </>
  );
}

function OfKind({ kind }: { readonly kind: ProtectedKind }) {
  const projectName = useProjectNames();
  const paged = usePaged<UnderReplicated>(kind, (page) => listUnderReplicated(kind, page));
  usePolling(paged.source);
  const shown = (name: string) => name.replace(/^AUTH_([^/]+)/, (_, id: string) => projectName(id));
  return (
    <Section title={p.replication.tooFewCopies[kind]}>
      <Table<UnderReplicated>
        {...paged}
        columns={[
          { title: w.name, cell: ({ name }) => <ResourceName icon={kind} of={shown(name)} /> },
          textColumn(p.replication.askedFor[kind], (row) => row.policy),
          textColumn(
            p.replication.missingIn,
            (row) => row.missing.join(', ') || p.replication.anyRegion,
          ),
          {
            title: w.status,
            kind: 'long',
            cell: ({ restoring, segments_of, error }) => (
              <>
                <State
                  word={restoring ? p.replication.copying : p.replication.noCopy}
                  kind={restoring ? 'working' : 'bad'}
                />{' '}
                <small>
                  {segments_of !== null && p.replication.segmentsOf(segments_of)} {error}
                </small>
              </>
            ),
          },
        ]}
      />
    </Section>
  );
}
