"""Pod Security admission, which applies the Pod Security Standards that a namespace's labels select."""
