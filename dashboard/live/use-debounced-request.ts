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

/** `question` identifies the request; undefined sends none. */
export function useDebouncedRequest<T>(
  question: string | undefined,
  ask: () => Promise<T>,
): DebouncedResult<T> {
  const answer = useSignal<DebouncedResult<T>>({ isAwaited: question !== undefined });
  useEffect(() => {
    if (question === undefined) {
      answer.value = { isAwaited: false };
      return;
    }
    let isOver = false;
    const settle = (next: Omit<DebouncedResult<T>, 'isAwaited'>) => {
      if (!isOver) answer.value = { ...next, isAwaited: false };
    };
    const { found } = answer.peek();
    answer.value = { ...(found === undefined ? {} : { found }), isAwaited: true };
    const timer = setTimeout(() => {
      ask()
        .then((next) => settle({ found: next }))
        .catch((refusal: unknown) => settle({ refusal }));
    }, restMs);
    return () => {
      isOver = true;
      clearTimeout(timer);
    };
  }, [question]);
  return answer.value;
}
