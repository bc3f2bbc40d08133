/**
 * The rules by which a stack's templates are evaluated. A stored revision is evaluated again at every later step, and a property that then
 * had another value could replace its resource. So a correction that changes values goes into a new edition, and a stack moves to it only
 * when its owner changes a template.
 *
 * Edition 1 reads `2.0` as a string, has the YAQL of `yaql/edition-1/`, and skips what it does not understand.
 */
export type Edition = 1 | 2;

export const newestEdition = 2;

/** Revisions of edition 1 were stored without the field. */
export const editionOf = ({ edition }: { readonly edition?: Edition }): Edition => edition ?? 1;
