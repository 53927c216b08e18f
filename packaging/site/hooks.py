"""Colours and labels the manual's code, adds the changelog, and extends the search."""
import html
import os
import re
from collections.abc import Mapping

from mkdocs.structure.files import File, Files
from mkdocs.structure.pages import Page
from pygments import highlight
from pygments.formatters import HtmlFormatter
from pygments.lexers import get_lexer_by_name

# The label and the lexer for names that Pygments lacks or reads differently.  Names such as
# `pgsql` and `publisher-sql` only tell the tests how to run a block.
LANGUAGES = {
    'sql': ('SQL', 'plpgsql'),
    'sh': ('Shell', 'sh'),
    'js': ('Node', 'js'),
    'csv': ('CSV', 'text'),
    'ini': ('Configuration', 'ini'),
    'systemd': ('systemd unit', 'ini'),
    'nginx': ('nginx', 'nginx'),
}
# Pages that are outside docs/ in the source.
TOP_PAGES = ('CHANGELOG.md', 'UPGRADING.md')
BLOCK = re.compile(r'<pre><code class="language-([\w-]+)">(.*?)</code></pre>', re.DOTALL)


def colour(block: re.Match[str]) -> str:
    """An unknown language raises an error, which fails the build."""
    language = 'sql' if block[1].endswith('sql') else block[1]
    label, name = LANGUAGES.get(language, ('', language))
    lexer = get_lexer_by_name(name)
    code = highlight(html.unescape(block[2]), lexer, HtmlFormatter(nowrap=True))
    return f'<pre data-language="{label or lexer.name}"><code>{code}</code></pre>'


def on_files(files: Files, config: Mapping[str, str]) -> Files:
    top = os.path.dirname(config['docs_dir'])
    for name in TOP_PAGES:
        files.append(File(name, top, config['site_dir'], use_directory_urls=False))
    return files


def on_page_markdown(markdown: str, page: Page, **_: object) -> str:
    """Links the top pages with the others, which are in a different folder of the source."""
    if page.file.src_uri in TOP_PAGES:
        return markdown.replace('](docs/', '](')
    to_top = '../' * page.file.src_uri.count('/')
    for name in TOP_PAGES:
        markdown = markdown.replace(f'`{name}`', f'[`{name}`]({to_top}{name})')
    return markdown


def on_post_page(output: str, **_: object) -> str:
    return BLOCK.sub(colour, output)


def on_post_build(config: Mapping[str, str]) -> None:
    with open(f"{config['site_dir']}/search/worker.js", 'a', encoding='utf-8') as worker:
        worker.write("\nimportScripts('guides-first.js');\n")
