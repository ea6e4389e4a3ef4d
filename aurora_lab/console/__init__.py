"""A web console for the local region, with the words and steps of the RDS console, that shows each action as code.

    app.py, host.py       the Flask application, and what its host supplies
    standalone.py         the host for `aurora-lab console`
    pages/, actions/      what is shown, and the forms that change something
    aws.py, code.py       every AWS call, and the AWS CLI and boto3 code that repeats it

The console stores nothing. Resources are read from the region's AWS API for each request, and the history of actions
is kept by the browser.
"""
