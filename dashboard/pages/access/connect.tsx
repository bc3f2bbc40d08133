/** Ready configurations for S3 clients. */

import { useSignal } from '@preact/signals';
import { createS3Key, findUsableKey, s3Keys } from '../../api/access.ts';
import type { AccessKey } from '../../api/iam.ts';
import { currentSession } from '../../api/session.ts';
import { Button } from '../../components/button.tsx';
import { CodeBlock, Copyable } from '../../components/copy.tsx';
import { Dialog } from '../../components/dialog.tsx';
import { Icon } from '../../components/icon.tsx';
import { DetailList } from '../../components/layout.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { s3Configurations } from './configurations.ts';

interface ConnectProps {
  readonly bucket?: string | undefined;
  /** If absent, one of the user's valid keys is used. */
  readonly accessKey?: AccessKey;
  readonly isShownOnce?: boolean;
}

export function Connect({ bucket, accessKey, isShownOnce }: ConnectProps) {
  const keys = useCollection(s3Keys);
  const key = accessKey ?? findUsableKey(keys);
  const found = currentSession.value?.s3;
  return (
    <Dialog title={p.access.configuration} kind="side broad">
      <LoadProblem of={s3Keys} />
      {isShownOnce && <p class="notice">{p.access.shownOnce}</p>}
      {bucket && key && !accessKey && <p class="notice">{p.access.ownKeyWhy}</p>}
      {found?.isGuessed && <p class="muted">{p.access.guessedPort}</p>}

      {keys && !key && <NeedsKey />}
      {key && (
        <DetailList
          of={{
            [p.access.endpoint]: found && <Copyable text={found.endpoint} />,
            [p.access.keyId]: <Copyable text={key.access} />,
            [p.access.secretKey]: <Copyable text={key.secret} />,
          }}
        />
      )}
      {key && found && <Snippets of={s3Configurations({ ...key, ...found, bucket })} />}
    </Dialog>
  );
}

const NeedsKey = () => (
  <div class="empty">
    <Icon name="key" />
    <p>{p.access.needsKey}</p>
    <Button kind="main" do={() => createS3Key()}>
      {w.forms.accessKey}
    </Button>
  </div>
);

export function Snippets({ of }: { readonly of: Readonly<Record<string, string>> }) {
  const current = useSignal(Object.keys(of)[0] ?? '');
  return (
    <>
      <div class="tabs">
        {Object.keys(of).map((name) => (
          <button
            key={name}
            type="button"
            aria-current={name === current.value}
            onClick={() => (current.value = name)}
          >
            {name}
          </button>
        ))}
      </div>
      <CodeBlock text={of[current.value] ?? ''} />
    </>
  );
}
