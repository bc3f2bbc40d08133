/** What the statements of a user's policies allow, in brief. */

export interface PolicyScope {
  /** `*` for all. */
  readonly bucket: string;
  readonly until: string | undefined;
}

interface Statement {
  readonly Effect?: string;
  readonly Resource?: string | readonly string[];
  readonly Condition?: { readonly DateLessThan?: Readonly<Record<string, unknown>> };
}

/** The documents have passed the server's validation. */
export function scopesIn(documents: readonly string[]): readonly PolicyScope[] {
  const statements = documents.flatMap(
    (text) => (JSON.parse(text) as { Statement: Statement | Statement[] }).Statement,
  );
  const scopes = statements
    .filter(({ Effect }) => Effect === 'Allow')
    .flatMap(({ Resource = '*', Condition }) => {
      const time = Condition?.DateLessThan?.['aws:CurrentTime'];
      const until = typeof time === 'string' && !Number.isNaN(Date.parse(time)) ? time : undefined;
      return [Resource].flat().flatMap((arn) => {
        const bucket = arn === '*' ? arn : /^arn:aws:s3:::([^/]+)/.exec(arn)?.[1];
        return bucket === undefined ? [] : { bucket, until };
      });
    });
  return [...new Map(scopes.map((one) => [JSON.stringify(one), one])).values()];
}
