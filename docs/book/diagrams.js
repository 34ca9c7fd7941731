// Draws the `mermaid` code blocks. Mermaid is 3 MB, so only pages with a diagram load it.
/* global mermaid, path_to_root */

function drawDiagrams() {
  for (const code of document.querySelectorAll('code.language-mermaid')) {
    const diagram = document.createElement('div');
    diagram.className = 'mermaid';
    diagram.textContent = code.textContent;
    code.parentElement.replaceWith(diagram);
  }
  mermaid.initialize({ startOnLoad: false, theme: 'default', sequence: { mirrorActors: false } });
  mermaid.run();
}

if (document.querySelector('code.language-mermaid')) {
  const script = document.createElement('script');
  script.src = `${path_to_root}mermaid/dist/mermaid.tiny.js`;
  script.addEventListener('load', drawDiagrams);
  document.head.append(script);
}
