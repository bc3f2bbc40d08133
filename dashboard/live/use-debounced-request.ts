/** A debounced request of which only the latest response counts. */
import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';

const restMs = 150;

export interface DebouncedResult<T> {
  /** The latest result, kept while the next is pending. */
  readonly found?: T;
  readonly refusal?: unknown;
  readonly isAwaited: boolean;
}

/** `key` identifies the request; undefined sends none. */
export function useDebouncedRequest<T>(
  key: string | undefined,
  load: () => Promise<T>,
): DebouncedResult<T> {
  const result = useSignal<DebouncedResult<T>>({ isAwaited: key !== undefined });
  useEffect(() => {
    if (key === undefined) {
      result.value = { isAwaited: false };
      return;
    }
    let isOver = false;
    const settle = (next: Omit<DebouncedResult<T>, 'isAwaited'>) => {
      if (!isOver) result.value = { ...next, isAwaited: false };
    };
    const { found } = result.peek();
    result.value = { ...(found === undefined ? {} : { found }), isAwaited: true };
    const timer = setTimeout(() => {
      load()
        .then((next) => settle({ found: next }))
        .catch((refusal: unknown) => settle({ refusal }));
    }, restMs);
    return () => {
      isOver = true;
      clearTimeout(timer);
    };
  }, [key]);
  return result.value;
}
