/** The result of a remote call, which the caller may await, iterate or ignore. */

type CallResult = Promise<unknown> & AsyncIterable<unknown>;

/** `onIgnored` gets the failure of a call whose result is neither awaited nor iterated. */
export function callResult(
  result: Promise<unknown>,
  onIgnored: (error: unknown) => void,
): CallResult {
  let isUsed = false;
  const use = (): Promise<unknown> => {
    isUsed = true;
    return result;
  };
  result.catch((error: unknown) => {
    // A call that cannot be sent fails before its caller has awaited it.
    setImmediate(() => isUsed || onIgnored(error));
  });
  return {
    // biome-ignore lint/suspicious/noThenProperty: `await` of a native promise cannot be observed
    then: (fulfilled, rejected) => use().then(fulfilled, rejected),
    catch: (rejected) => use().catch(rejected),
    finally: (settled) => use().finally(settled),
    [Symbol.toStringTag]: 'Promise',
    async *[Symbol.asyncIterator]() {
      yield* (await use()) as AsyncIterable<unknown>;
    },
  };
}
