/** What somebody called a thing: one line however long it is, and apart from the direction of the words around it. */
export const Name = ({ of }: { readonly of: string }) => (
  <bdi class="name" title={of}>
    {of}
  </bdi>
);
