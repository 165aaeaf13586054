// An mdBook preprocessor for the two kinds of link that work on GitHub but not on the site: links
// to files outside docs/, and links to a README.md, which mdBook renames to index.html.

import { posix } from "node:path";
import { json } from "node:stream/consumers";

// Code comes first, so that anything in it that looks like a link stays as it is.
const CODE_OR_LINK = /^ *```[^]*?^ *```|`[^`\n]*`|\]\(([^\s():#]+)(#[^\s()]*)?\)/gm;

/** Returns where the site should send a relative link on `page`. */
function destination(path, page, config) {
  const file = posix.join(config.book.src, posix.dirname(page), path);
  if (file.startsWith(`${config.book.src}/`)) {
    return path.replace(/(^|\/)README\.md$/, "$1index.md");
  }
  // GitHub redirects from blob/ to tree/ for a directory.
  const repository = config.output.html["git-repository-url"];
  return `${repository}/blob/${config.preprocessor.repository.revision}/${file}`;
}

function rewriteLinks(items, config) {
  for (const { Chapter: chapter } of items) {
    if (!chapter) continue;
    chapter.content = chapter.content.replace(CODE_OR_LINK, (match, path, anchor = "") =>
      path ? `](${destination(path, chapter.source_path, config)}${anchor})` : match,
    );
    rewriteLinks(chapter.sub_items, config);
  }
}

// mdBook first asks whether we support its renderer. Exiting with 0 means yes.
if (process.argv[2] !== "supports") {
  const [context, book] = await json(process.stdin);
  rewriteLinks(book.items, context.config);
  process.stdout.write(JSON.stringify(book));
}
