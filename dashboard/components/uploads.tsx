/** Files on their way to the cloud: dropped, or chosen; a few at a time. */
import { useSignal } from '@preact/signals';
import { useEffect, useId } from 'preact/hooks';
import { brief, w } from '../i18n/index.ts';
import { chosenIn, type Dropped, droppedIn } from './dropped.ts';
import { report } from './toasts.tsx';

interface UploadsProps {
  readonly label: string;
  /** What a button says that takes a whole folder; without it only files are wanted. */
  readonly folders?: string;
  /** Sends one file, and tells how many of its bytes have gone. */
  readonly send: (dropped: Dropped, progress: (bytes: number) => void) => Promise<void>;
}

const atOnce = 3;

export function Uploads({ label, folders, send }: UploadsProps) {
  const id = useId();
  const under = useSignal<Readonly<Record<string, number>>>({});
  const waiting = useSignal<readonly Dropped[]>([]);
  const isSending = Object.keys(under.value).length > 0;
  useEffect(() => {
    if (!isSending) return;
    // The browser asks whether to leave.
    const ask = (event: Event) => event.preventDefault();
    addEventListener('beforeunload', ask);
    return () => removeEventListener('beforeunload', ask);
  }, [isSending]);
  const sendAll = async (files: readonly Dropped[]) => {
    waiting.value = [...waiting.value, ...files];
    const work = async () => {
      for (;;) {
        const [next, ...others] = waiting.value;
        if (next === undefined) return;
        waiting.value = others;
        const { path } = next;
        const { size } = next.file;
        const tell = (bytes: number) => {
          const percent = size === 0 ? 100 : Math.floor((100 * bytes) / size);
          under.value = { ...under.value, [path]: percent };
        };
        tell(0);
        await send(next, tell).catch(report);
        const { [path]: _, ...rest } = under.value;
        under.value = rest;
      }
    };
    await Promise.all(Array.from({ length: atOnce }, work));
  };
  const choose = (event: { readonly currentTarget: HTMLInputElement }) => {
    const field = event.currentTarget;
    void sendAll(chosenIn(field));
    field.value = '';
  };
  return (
    // biome-ignore lint/a11y/noStaticElementInteractions: the fields inside do the same for who drops nothing.
    <div
      class="drop"
      onDragOver={(event) => event.preventDefault()}
      onDrop={(event) => {
        event.preventDefault();
        droppedIn(event.dataTransfer).then(sendAll).catch(report);
      }}
    >
      <div class="inline">
        <div class="field">
          <label for={id}>{label}</label>
          <input id={id} type="file" multiple onChange={choose} />
        </div>
        {folders !== undefined && (
          <div class="field">
            <label for={`${id}-folder`}>{folders}</label>
            <input
              id={`${id}-folder`}
              type="file"
              ref={(field) => {
                if (field !== null) field.webkitdirectory = true;
              }}
              onChange={choose}
            />
          </div>
        )}
      </div>
      {Object.entries(under.value).map(([name, percent]) => (
        <p key={name}>
          <progress max={100} value={percent} aria-label={name} /> {w.sending(brief(name), percent)}
        </p>
      ))}
      {waiting.value.length > 0 && <p>{w.waiting(waiting.value.length)}</p>}
    </div>
  );
}
