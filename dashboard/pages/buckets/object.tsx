/** One object: preview, share links, properties, tags, retention and versions. */

import { useSignal } from '@preact/signals';
import { addressOf } from '../../api/access.ts';
import { objectLockOf } from '../../api/buckets/buckets.ts';
import { shareLink } from '../../api/buckets/links.ts';
import type { ObjectEntry } from '../../api/buckets/listing.ts';
import {
  downloadObject,
  findObject,
  headObject,
  type ObjectRef,
  setLegalHold,
  setRetention,
} from '../../api/buckets/objects.ts';
import { accessOf, grantsOf } from '../../api/buckets/permissions.ts';
import { baseName, objectPath } from '../../api/buckets/requests.ts';
import { may } from '../../api/session.ts';
import { ActionButtons } from '../../components/actions.tsx';
import { Button } from '../../components/button.tsx';
import { CodeBlock, Copyable } from '../../components/copy.tsx';
import { Dialog, showDialog } from '../../components/dialog.tsx';
import { Field, plainOptions, Select, tomorrow, useFields } from '../../components/fields.tsx';
import { FormDialog } from '../../components/form.tsx';
import { Card, DetailList, Empty, Section } from '../../components/layout.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { KnownState } from '../../components/state.tsx';
import { formatDateTime, moment, size, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useDebouncedRequest } from '../../live/use-debounced-request.ts';
import { useLoaded } from '../../live/use-loaded.ts';
import { ObjectPreview } from './preview.tsx';
import { Tags } from './tags.tsx';
import { VersionTable } from './versions.tsx';

interface ObjectProps {
  readonly object: ObjectRef;
}

export function ObjectDetails({
  object,
  isVersioned,
}: ObjectProps & { readonly isVersioned: boolean }) {
  const { bucket, key } = object;
  const [entry, source] = useLoaded(key, async () => (await findObject(bucket, key)) ?? null);
  return (
    <Dialog title={baseName(key) || key} kind="side broad">
      <LoadProblem of={source} />
      {entry === null && <Empty icon="search" text={w.notFoundWhy} />}
      {entry && (
        <>
          <ObjectPreview key={entry.modified} bucket={bucket} entry={entry} />
          <div class="actions">
            <Button
              kind="main"
              icon="download"
              needs="nothing"
              do={() => downloadObject(bucket, key)}
            >
              {p.buckets.saveIt}
            </Button>
          </div>
          {entry.isSegmented && <p class="notice">{p.buckets.segmented}</p>}
          {may('buckets') && <Share object={object} />}
          <Properties object={object} entry={entry} />
          <Tags of={object} />
        </>
      )}
      {isVersioned && (
        <Section title={p.buckets.tabs.versions}>
          <VersionTable bucket={bucket} prefix={key} isOneKey />
        </Section>
      )}
    </Dialog>
  );
}

const linkHours = { hour: 1, day: 24, week: 168 };

function Share({ object }: ObjectProps) {
  const link = useSignal<{ readonly url: string; readonly until: Date } | undefined>(undefined);
  const create = async (hours: number) => {
    const until = new Date(Date.now() + hours * 3_600_000);
    link.value = { url: await shareLink(object, until), until };
  };
  return (
    <Card title={p.buckets.share} hint={p.buckets.shareWhy}>
      <div class="actions">
        {(['hour', 'day', 'week'] as const).map((span) => (
          <Button key={span} icon="link" do={() => create(linkHours[span])}>
            {p.buckets.spans[span]}
          </Button>
        ))}
      </div>
      {link.value && (
        <div>
          <CodeBlock text={link.value.url} />
          <small>{p.buckets.until(formatDateTime(link.value.until.toISOString()))}</small>
        </div>
      )}
    </Card>
  );
}

const metadataHeaders =
  /^(x-amz-meta-|cache-control$|expires$|content-(disposition|encoding|language)$)/;

/** Header values arrive as bytes, which clients usually mean as UTF-8. */
const headerText = (value: string): string =>
  new TextDecoder().decode(Uint8Array.from(value, (character) => character.charCodeAt(0)));

function Properties({ object, entry }: ObjectProps & { readonly entry: ObjectEntry }) {
  const { bucket, key } = object;
  const [headers, source] = useLoaded(key, () => headObject(bucket, key));
  const [grants] = useLoaded(key, () => grantsOf(bucket, key));
  const { found: lock } = useDebouncedRequest(bucket, () => objectLockOf(bucket));
  const { found: address } = useDebouncedRequest(key, async () => {
    // Another project may hold the S3 name of a container that was created by Swift.
    const isPublic = ['read', 'list'].includes((await accessOf(bucket)).level);
    return {
      isPublic,
      url: `${await addressOf(isPublic ? 'object-store' : 's3')}/${objectPath(bucket, key)}`,
    };
  });
  const amz = (name: string) => headers?.get(`x-amz-${name}`);
  const until = amz('object-lock-retain-until-date');
  const isHeld = amz('object-lock-legal-hold') === 'ON';
  const metadata = [...(headers ?? [])].filter(([name]) => metadataHeaders.test(name));
  return (
    <>
      <Card title={w.details}>
        <LoadProblem of={source} />
        <DetailList
          of={{
            'S3 URI': <Copyable text={`s3://${bucket}/${key}`} />,
            [address?.isPublic ? p.buckets.publicUrl : p.buckets.objectUrl]: address && (
              <Copyable text={address.url} />
            ),
            [w.size]: size(entry.bytes),
            [w.type]: entry.type,
            [p.buckets.changed]: entry.modified && moment(entry.modified),
            ETag: headers && <Copyable text={headers.get('ETag')?.replaceAll('"', '') ?? ''} />,
            [p.buckets.storageClass]: headers && (amz('storage-class') ?? 'STANDARD'),
            [p.buckets.encryption]: amz('server-side-encryption'),
            [p.buckets.tabs.replication]: amz('replication-status') && (
              <KnownState of={amz('replication-status') ?? ''} words={p.replication.objectStates} />
            ),
            [p.secrets.ends]: amz('expiration'),
            ACL: grants?.map(({ name, permission }) => `${name}: ${permission}`).join(', '),
          }}
        />
      </Card>
      {metadata.length > 0 && (
        <Card title={p.buckets.metadata}>
          <DetailList
            of={Object.fromEntries(metadata.map(([name, value]) => [name, headerText(value)]))}
          />
        </Card>
      )}
      {lock && headers && (
        <Card
          title={p.buckets.objectLock}
          actions={
            <ActionButtons
              of={[
                {
                  label: p.buckets.setRetention,
                  run: () => showDialog(<Retention object={object} />),
                },
                {
                  label: isHeld ? p.buckets.removeHold : p.buckets.setHold,
                  run: () => setLegalHold(object, !isHeld),
                },
              ]}
            />
          }
        >
          <DetailList
            of={{
              [p.buckets.retention]: until
                ? `${amz('object-lock-mode')}, ${formatDateTime(until)}`
                : w.none,
              [p.buckets.legalHold]: isHeld ? w.yes : w.no,
            }}
          />
        </Card>
      )}
    </>
  );
}

function Retention({ object }: ObjectProps) {
  const [retention, bind] = useFields({ mode: 'GOVERNANCE', until: '' });
  return (
    <FormDialog
      title={p.buckets.setRetention}
      kind="middle"
      submit={() => setRetention(object, retention)}
    >
      <Select
        label={p.buckets.mode}
        hint={p.buckets.modeHint}
        options={plainOptions(['GOVERNANCE', 'COMPLIANCE'])}
        {...bind('mode')}
      />
      <Field
        label={p.buckets.retainUntil}
        hint={p.hints.retainUntil}
        type="date"
        min={tomorrow()}
        {...bind('until')}
        required
      />
    </FormDialog>
  );
}
