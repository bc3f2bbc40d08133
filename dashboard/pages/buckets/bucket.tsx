/** One bucket, with a tab for each subject. */

import { bucketInfo } from '../../api/buckets/buckets.ts';
import { QueryDialog } from '../../components/dialog.tsx';
import { isMissing, Page, PendingPage, Tabs } from '../../components/layout.tsx';
import { lazy } from '../../components/lazy.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { State } from '../../components/state.tsx';
import { size, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useLoaded } from '../../live/use-loaded.ts';
import { bucketHref, queryParam } from '../../routes.ts';
import { ConnectButton } from '../access/key-choice.tsx';
import { AccessBadge, AccessTab } from './access.tsx';
import { LifecycleTab } from './lifecycle.tsx';
import { ObjectBrowser } from './objects.tsx';
import { QuickSettings, SettingsTab } from './settings.tsx';
import { SpaceTab } from './space.tsx';
import { VersionsTab } from './versions.tsx';

const ReplicationTab = lazy(async () => (await import('./replication.tsx')).ReplicationTab);
const BucketMetrics = lazy(async () => (await import('./metrics.tsx')).BucketMetrics);

export function BucketPage({
  bucket,
  folders,
}: {
  readonly bucket: string;
  readonly folders: readonly string[];
}) {
  const [info, source] = useLoaded(bucket, () => bucketInfo(bucket));
  const parent = [w.nav.buckets, '/buckets'] as const;
  if (isMissing(source)) return <PendingPage parent={parent} source={source} />;
  const folder = queryParam('prefix') || folders.map((name) => `${name}/`).join('');
  const tab = Object.keys(p.buckets.tabs).find((name) => name === queryParam('tab')) ?? 'objects';
  return (
    <Page
      title={bucket}
      parents={[parent]}
      actions={<ConnectButton bucket={bucket} />}
      status={
        <>
          <AccessBadge bucket={bucket} />
          {info?.versioning === 'Enabled' && (
            <State word={p.buckets.keep} kind="good" icon="history" />
          )}
          {info && (
            <span class="muted">
              {p.buckets.files(info.count)} · {size(info.bytes)}
              {info.versioning !== 'Disabled' && ` ${p.buckets.withVersions}`}
            </span>
          )}
        </>
      }
    >
      <Tabs
        labels={p.buckets.tabs}
        current={tab}
        hrefOf={(name) => bucketHref(bucket) + (name === 'objects' ? '' : `?tab=${name}`)}
      />
      {tab === 'objects' ? (
        <ObjectBrowser
          key={folder}
          bucket={bucket}
          folder={folder}
          isVersioned={info?.versioning !== 'Disabled'}
        />
      ) : (
        <LoadProblem of={source} />
      )}
      {tab === 'access' && <AccessTab bucket={bucket} />}
      {tab === 'lifecycle' && <LifecycleTab bucket={bucket} />}
      {tab === 'versions' && info && <VersionsTab bucket={bucket} status={info.versioning} />}
      {tab === 'space' && <SpaceTab key={folder} bucket={bucket} folder={folder} />}
      {tab === 'replication' && info && <ReplicationTab bucket={bucket} info={info} />}
      {tab === 'metrics' && info && <BucketMetrics bucket={bucket} info={info} />}
      {tab === 'settings' && info && <SettingsTab bucket={bucket} info={info} />}
      <QueryDialog param="settings">
        <QuickSettings bucket={bucket} />
      </QueryDialog>
    </Page>
  );
}
