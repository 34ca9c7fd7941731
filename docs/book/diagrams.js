// Draws the `mermaid` code blocks. Mermaid is 3 MB, so only pages with a diagram load it.

function drawDiagrams() {
  for (const code of document.querySelectorAll('code.language-mermaid')) {
    const diagram = document.createElement('div');
    diagram.className = 'mermaid';
    diagram.textContent = code.textContent;
    code.parentElement.replaceWith(diagram);
  }
  window.mermaid.initialize({ startOnLoad: false, theme: 'default', sequence: { mirrorActors: false } });
  window.mermaid.run();
}

if (document.querySelector('code.language-mermaid')) {
  const script = document.createElement('script');
  script.src = new URL('mermaid/dist/mermaid.tiny.js', document.currentScript.src);
  script.addEventListener('load', drawDiagrams);
  document.head.append(script);
}
