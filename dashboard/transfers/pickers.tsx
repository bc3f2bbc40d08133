/** The two ways to choose files: a button, and dropping them on the page. */

import { useSignal } from '@preact/signals';
import { useLayoutEffect, useRef } from 'preact/hooks';
import { Button } from '../components/button.tsx';
import { chosenIn, type Dropped, droppedIn } from '../components/dropped.ts';
import { Empty } from '../components/layout.tsx';
import { useIsOffered } from '../components/offered.ts';
import { report } from '../components/toasts.tsx';

interface PickerProps {
  readonly label: string;
  readonly take: (files: readonly Dropped[]) => void;
}

export function FileButton({
  label,
  take,
  kind = 'plain',
  isFolder = false,
}: PickerProps & { readonly kind?: 'main' | 'plain'; readonly isFolder?: boolean }) {
  const input = useRef<HTMLInputElement>(null);
  useLayoutEffect(() => {
    if (input.current !== null) input.current.webkitdirectory = isFolder;
  }, [isFolder]);
  return (
    <>
      <Button
        kind={kind}
        icon={isFolder ? 'upload-folder' : 'upload'}
        do={() => input.current?.click()}
      >
        {label}
      </Button>
      <input
        ref={input}
        type="file"
        multiple
        hidden
        onChange={({ currentTarget }) => {
          take(chosenIn(currentTarget));
          currentTarget.value = '';
        }}
      />
    </>
  );
}

export function DropOverlay({ label, take }: PickerProps) {
  const isOver = useSignal(false);
  const isOffered = useIsOffered()({});
  useLayoutEffect(() => {
    if (!isOffered) return;
    const listen = (event: DragEvent) => {
      if (!event.dataTransfer?.types.includes('Files')) return;
      event.preventDefault();
      isOver.value =
        event.type === 'dragover' || (event.type === 'dragleave' && event.relatedTarget !== null);
      if (event.type === 'drop') droppedIn(event.dataTransfer).then(take).catch(report);
    };
    const types = ['dragover', 'dragleave', 'drop'] as const;
    for (const type of types) addEventListener(type, listen);
    return () => {
      for (const type of types) removeEventListener(type, listen);
    };
  }, [take, isOffered]);
  return isOver.value ? (
    <div class="drop-overlay">
      <Empty icon="upload" text={label} />
    </div>
  ) : null;
}
